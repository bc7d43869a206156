"""Follows the README on a minimal Debian, which has only the programs that the README names (`./run bare`)."""
