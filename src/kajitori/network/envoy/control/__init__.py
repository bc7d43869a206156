"""Code that the Ingress and Gateway controllers share: Secrets, events, other machines, and Envoy's acceptance."""
