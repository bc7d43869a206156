"""The former name of `test_cluster`, kept for the scripts that earlier versions of `kajitori envtest` wrote."""
