"""The entry point that existing KUBEBUILDER_ASSETS directories name."""

from kajitori.app.test_cluster.envtest import main

if __name__ == "__main__":
    main()
