# Add this to the configuration of a Prometheus that may list and watch pods.
scrape_configs:
  - job_name: orders
    # The alerts need a scrape at least once a minute.
    scrape_interval: 30s
    # Pods are targets even while they crash or are not ready. One that still waits for its node, volume or Secret has
    # no address and is no target, so also alert on the StatefulSet's ready replicas.
    kubernetes_sd_configs:
      - role: pod
        selectors:
          - role: pod
            label: app=orders
    relabel_configs:
      - source_labels: [__meta_kubernetes_pod_container_port_name]
        regex: metrics
        action: keep
      # The alerts tell deployments apart by this label.
      - source_labels: [__meta_kubernetes_namespace]
        target_label: namespace
      # A recreated pod has a new address, so the alerts recognize it by this label.
      - source_labels: [__meta_kubernetes_pod_name]
        target_label: pod
