apiVersion: v2
name: numax
description: A cluster of numax nodes, which run WebAssembly components that share state
type: application
version: 0.2.3
appVersion: 0.2.3
# The preStop sleep action needs 1.30.
kubeVersion: ">=1.30.0-0"
