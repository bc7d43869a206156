"""The kernel's network state: commands, namespaces, links, sysctls and nftables tables."""
