# The [observability] listen address of each node. Prometheus rereads this file when it changes.
- targets:
    - 127.0.0.1:9100
