"""Scores `kajitori why` on real applications, each deployed with one generated mistake."""
