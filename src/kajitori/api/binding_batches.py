"""The format of a binding batch: several requests to pods/binding in one HTTP request (decision 28).

The request has one line per binding: its path, a space and its JSON body. The response is a JSON array with the status
and the body of each binding's response, in the same order.
"""

import re

PATH = "/kajitori/v1/bindings"
BINDINGS_MAX = 64
BINDING_BYTES_MAX = 4096
is_binding_path = re.compile(r"/api/v1/namespaces/[a-z0-9-]{1,63}/pods/[a-z0-9][a-z0-9.-]{0,252}/binding").fullmatch
