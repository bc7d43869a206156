"""One administrator's key for all data directories of a test process: a new RSA key takes longer than most tests."""

from functools import cache

from kajitori.apiserver.authn.pki import new_person_key

shared_admin_key = cache(new_person_key)
