"""TokenReviews and access reviews, which are evaluated but never stored."""
