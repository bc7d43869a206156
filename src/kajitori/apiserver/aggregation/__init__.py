"""The aggregation layer: APIServices, proxying to aggregated API servers, and merged discovery and OpenAPI."""
