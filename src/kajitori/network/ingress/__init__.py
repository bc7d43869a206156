"""Ingress: rules compiled into Envoy's resources, sent over xDS, and served by an Envoy that outlives the agent."""
