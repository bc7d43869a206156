"""A cluster over time: rounds of objects with new names, and the growth that they leave behind."""
