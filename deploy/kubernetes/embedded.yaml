# One cassmail with the embedded store; see docs/manual/containers.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: cassmail
data:
  cassmail.toml: |
    hostname = "mail.clinic.example"

    [tls]
    certificate = "/run/secrets/tls/tls.crt"
    key = "/run/secrets/tls/tls.key"

    [imap]
    enabled = true

    [admin]
    metrics_listen = "0.0.0.0:2080"
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cassmail
spec:
  # Never more: each replica would have other accounts and other mail.
  replicas: 1
  serviceName: cassmail
  # With the default, a pod that never gets ready is not replaced, not even by a rollback.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: cassmail
      app.kubernetes.io/component: server
  template:
    metadata:
      labels:
        app.kubernetes.io/name: cassmail
        app.kubernetes.io/component: server
    spec:
      # A stop takes at most 51 seconds longer than shutdown.deadline.
      terminationGracePeriodSeconds: 90
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # Otherwise each start would change the mode of every file of the store.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
        # Ports below 1024 without a capability, in the network of this pod only.
        sysctls:
          - { name: net.ipv4.ip_unprivileged_port_start, value: "25" }
      containers:
        - name: cassmail
          image: registry.example/cassmail:0.6.0
          ports:
            - { name: mx, containerPort: 25 }
            - { name: submission, containerPort: 587 }
            - { name: submissions, containerPort: 465 }
            - { name: imap, containerPort: 143 }
            - { name: imaps, containerPort: 993 }
            - { name: pop3, containerPort: 110 }
            - { name: pop3s, containerPort: 995 }
            - { name: metrics, containerPort: 2080 }
          # The port opens after the store, which may take minutes.
          startupProbe:
            httpGet: { path: /healthz, port: metrics }
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /healthz, port: metrics }
            timeoutSeconds: 5
            failureThreshold: 6
          # On a full disk, users have to be able to remove their mail.
          readinessProbe:
            httpGet: { path: "/readyz?allow_full=true", port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: { cpu: 250m, memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: configuration, mountPath: /etc/cassmail, readOnly: true }
            - { name: tls, mountPath: /run/secrets/tls, readOnly: true }
            - { name: data, mountPath: /var/lib/cassmail }
      volumes:
        - name: configuration
          configMap: { name: cassmail }
        # 288 is the mode 0440: cassmail refuses secrets that every user can read.
        - name: tls
          secret: { secretName: cassmail-tls, defaultMode: 288 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: { storage: 20Gi }
