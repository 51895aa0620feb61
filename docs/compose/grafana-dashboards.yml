apiVersion: 1
providers:
  - name: numax
    type: file
    options:
      path: /etc/numax/dashboards
