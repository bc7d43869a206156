"""The resource names and labels of GPUs on simulated nodes."""

GPU = "nvidia.com/gpu"
"""Whole GPUs."""
GPU_MILLI = "kajitori.dev/gpu-milli"
"""A fraction of one GPU, in thousandths. A node offers each of its GPUs both ways."""
GPU_MODEL = "nvidia.com/gpu.product"
"""The node label with the model of its GPUs."""
WHOLE = 1000
GPUS_MAX = 64
"""The most GPUs on one node."""
