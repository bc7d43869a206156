"""The route model (`rules`, `settings`), and pure functions that build Envoy's resources from it."""
