"""Admission control: upstream's plugins, in upstream's order, which mutate or reject objects before they are stored."""
