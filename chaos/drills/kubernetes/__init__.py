"""The manifests of packaging/kubernetes, checked and run without Kubernetes."""
