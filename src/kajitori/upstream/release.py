"""The Kubernetes release that Kajitori implements, and the others that it can serve."""

MAJOR, MINOR, PATCH = 1, 36, 2
RELEASE = f"{MAJOR}.{MINOR}"
GIT_VERSION = f"v{RELEASE}.{PATCH}"

PREVIEW = MINOR + 1
"""The next minor version, of which only the schemas and the API types are known."""
PATCHES = {34: 3, 35: 0, MINOR: PATCH, PREVIEW: 0}
"""The minor versions for `--kubernetes-version`, each with the patch number that it reports."""
RELEASES = tuple(f"{MAJOR}.{minor}" for minor in PATCHES)
