"""`kubectl describe`. A description is a sequence of lines whose cells are separated by tabs; `main` aligns them."""
