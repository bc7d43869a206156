"""HTTP's Basic authentication (RFC 7617)."""

import base64


def basic_authorization(username: str, password: str) -> str:
    """The value of an Authorization header; empty without a name and a password."""
    if not username and not password:
        return ""
    return f"Basic {base64.b64encode(f'{username}:{password}'.encode()).decode()}"
