# An example: three storage nodes and two proxies, of the images that the Containerfile beside it
# makes. deploy/docs/reference/containers-by-hand.md says what to change before you apply this file.
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate-map
data:
  map.json: |
    {
      "cluster": "a123456789abcdef",
      "epoch": 1,
      "replicas": 3,
      "ledgers": true,
      "nodes": [
        {"name": "quorate-node-0", "replica": "5f2a90c1d3e47b68", "host": "quorate-node-0.quorate-node", "port": 7101},
        {"name": "quorate-node-1", "replica": "81bd04e7f6a2c935", "host": "quorate-node-1.quorate-node", "port": 7101},
        {"name": "quorate-node-2", "replica": "c07e3db9514fa826", "host": "quorate-node-2.quorate-node", "port": 7101}
      ],
      "proxies": [
        {"name": "quorate-proxy-0", "host": "quorate-proxy-0.quorate-proxy", "port": 7201},
        {"name": "quorate-proxy-1", "host": "quorate-proxy-1.quorate-proxy", "port": 7201}
      ],
      "namespaces": [{"id": 1, "name": "default", "kind": "mixed"}]
    }
---
# Gives each node a name that others find before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: quorate-node
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: quorate-node}
  ports:
    - {name: cluster, port: 7101}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate-node
spec:
  serviceName: quorate-node
  replicas: 3
  # A rolling update would stop one node while another is down. containers-by-hand.md has a safe loop.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: quorate-node}
  template:
    metadata:
      labels: {app: quorate-node}
    spec:
      # The variables of services look like settings: QUORATE_NODE_PORT.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 120
      securityContext:
        runAsNonRoot: true
        fsGroup: 700
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: quorate-node}
      initContainers:
        # The map says which replica this is; also after its volume was lost, when the node takes
        # everything from the others.
        - name: identity
          image: quorate-node
          securityContext: &confined
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command:
            - bash
            - -euc
            - |
              identity=/var/lib/quorate/IDENTITY map=/map/map.json
              [ ! -e "$identity" ] || exit 0
              # One line for each object, whatever the layout and the order of members.
              objects=$(tr -d '[:space:]' <"$map" | tr '{}' '\n')
              id_of() { sed -nE "s/.*\"$1\":\"([0-9a-f]{16})\".*/\1/p"; }
              cluster=$(id_of cluster <<<"$objects")
              replica=$(grep -F "\"name\":\"$HOSTNAME\"" <<<"$objects" | id_of replica)
              [ -n "$replica" ] || { echo "$map names no node $HOSTNAME: update the ConfigMap" >&2 && exit 1; }
              quorate-remake-identity "$cluster" "$replica" >"$identity.new"
              mv "$identity.new" "$identity"
          volumeMounts: &files
            - {name: data, mountPath: /var/lib/quorate}
            - {name: map, mountPath: /map}
      containers:
        - name: node
          image: quorate-node
          securityContext: *confined
          env:
            - {name: QUORATE_NODE_MAP, value: /map/map.json}
            - {name: QUORATE_NODE_LISTEN_HOST, value: 0.0.0.0}
            # Every pod can read and change everything, unless a NetworkPolicy keeps it away.
            - {name: QUORATE_NODE_CLUSTER_TLS, value: "off"}
          ports:
            - {name: cluster, containerPort: 7101}
            - {name: admin, containerPort: 7001}
          startupProbe:
            httpGet: {path: /livez, port: admin}
            timeoutSeconds: 5
            failureThreshold: 360
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            timeoutSeconds: 5
          resources:
            requests: {cpu: 500m, memory: 512Mi}
            limits: {memory: 1Gi}
          volumeMounts: *files
      volumes:
        - name: map
          configMap: {name: quorate-map}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
---
# When machines are drained, only one node may be stopped at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate-node
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: quorate-node}
---
apiVersion: v1
kind: Service
metadata:
  name: quorate
spec:
  selector: {app: quorate-proxy}
  ports:
    - {name: http, port: 8080}
---
# Gives each proxy the name at which the others hand it the writes of busy keys.
apiVersion: v1
kind: Service
metadata:
  name: quorate-proxy
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: quorate-proxy}
  ports:
    - {name: peers, port: 7201}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate-proxy
spec:
  serviceName: quorate-proxy
  replicas: 2
  # Likewise, a rolling update would stop the last proxy while the other one is down.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: quorate-proxy}
  template:
    metadata:
      labels: {app: quorate-proxy}
    spec:
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: quorate-proxy}
      containers:
        - name: proxy
          image: quorate-proxy
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - {name: QUORATE_PROXY_MAP, value: /map/map.json}
            - {name: QUORATE_PROXY_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: QUORATE_PROXY_PEERS_HOST, value: 0.0.0.0}
            # Every pod can read and change everything, unless a NetworkPolicy keeps it away.
            - {name: QUORATE_PROXY_CLUSTER_TLS, value: "off"}
            - {name: QUORATE_PROXY_ACCESS, value: none}
          ports:
            - {name: http, containerPort: 8080}
            - {name: peers, containerPort: 7201}
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            timeoutSeconds: 5
          resources:
            requests: {cpu: 500m, memory: 256Mi}
            limits: {memory: 1Gi}
          volumeMounts:
            - {name: map, mountPath: /map}
      volumes:
        - name: map
          configMap: {name: quorate-map}
---
# And only one proxy.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate-proxy
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: quorate-proxy}
