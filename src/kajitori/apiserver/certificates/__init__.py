"""CertificateSigningRequests: records the requesting user, and signs approved requests."""
