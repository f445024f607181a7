# Alert rules for Prometheus about the cluster: name this file under rule_files.
groups:
  - name: wkim-cluster
    rules:
      - alert: WkimPeerDown
        expr: wkim_peer_links{state="down"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no link to node {{ $labels.peer }}; wkim-server status says why"
      - alert: WkimNodeCutOff
        expr: sum without (peer, state) (wkim_peer_links{state="up"}) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no other node"
      - alert: WkimDiscoveryStale
        expr: wkim_discovery_stale == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Discovery by {{ $labels.provider }} finds no node; known addresses stay in use, new ones are missed"
      - alert: WkimPresenceUnsettled
        expr: rate(wkim_presence_reregister_total[2m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Leaders on {{ $labels.instance }} ask for clients again and again: leaders or links keep changing"
      - alert: WkimApiUrlWrong
        expr: wkim_peer_api_url_wrong == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "cluster.apiUrl of node {{ $labels.peer }} does not lead to it; /cluster/nodes says why"
