# An example: three pods, each with a storage node and a proxy, that join by the Secret "quorate".
# deploy/docs/reference/containers.md says how to make that, and what to change before you apply
# this file.
apiVersion: v1
kind: Service
metadata:
  name: quorate-https
spec:
  selector: {app: quorate}
  ports:
    - {name: https, port: 7443}
---
# This gives each pod a name that the others find before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: quorate-pods
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: quorate}
  ports:
    - {name: node, port: 7101}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
spec:
  serviceName: quorate-pods
  replicas: 3
  # A rolling update would stop one pod while another is down. containers.md has a safe loop.
  updateStrategy: {type: OnDelete}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: quorate}
  template:
    metadata:
      labels: {app: quorate}
    spec:
      # The variables of services look like settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 180
      securityContext:
        runAsNonRoot: true
        fsGroup: 700
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: quorate}
      containers:
        - name: quorate
          image: quorate
          args: [run, /secret/cluster.secret, --address, $(POD).quorate-pods]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            # The node would otherwise size its caches as if there were no proxy beside it.
            - {name: QUORATE_NODE_MEMORY_BYTES, value: "1073741824"}
          # There is no liveness probe, because a pod may wait for the others for any time. The
          # node's readiness counts too, so that a drain waits while it catches up.
          readinessProbe:
            exec:
              command: [curl, -fs, --fail-early, "http://127.0.0.1:7001/readyz",
                        "http://127.0.0.1:8080/readyz"]
            timeoutSeconds: 5
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {memory: 2Gi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: secret, mountPath: /secret}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: secret
          secret: {secretName: quorate}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
---
# When machines are drained, only one pod may be stopped at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: quorate}
