"""The programs that only containers have. `bases` lists them."""
