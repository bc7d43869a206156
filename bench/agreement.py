"""The released name of `python -m verify.conformance.agreement`."""

import runpy

if __name__ == "__main__":
    runpy.run_module("verify.conformance.agreement", run_name="__main__")
