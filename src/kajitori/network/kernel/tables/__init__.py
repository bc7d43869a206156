"""A table of nftables as data: compares what is wanted with what the kernel has, and sends only the difference."""
