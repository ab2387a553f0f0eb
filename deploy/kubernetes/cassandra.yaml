# The cassmail nodes of one data center, on an existing Cassandra; see docs/manual/containers.md.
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

    [login]
    salt_secret_file = "/run/secrets/cassmail/salt-secret"

    [store]
    kind = "cassandra"
    secret_file = "/run/secrets/cassmail/store-secret"

    [store.cassandra]
    contact_points = ["10.0.1.1:9042", "10.0.1.2:9042"]
    local_datacenter = "dc1"
    replication = { dc1 = 3, dc2 = 3 }
    user = "cassmail"
    password_file = "/run/secrets/cassmail/cassandra-password"
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cassmail
spec:
  replicas: 3
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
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
      # After preStop, a stop takes at most 51 seconds longer than shutdown.deadline.
      terminationGracePeriodSeconds: 100
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: cassmail
              app.kubernetes.io/component: server
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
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
          # Accepts connections until the load balancer has noticed that the pod ends.
          lifecycle:
            preStop:
              exec: { command: [sleep, "15"] }
          resources:
            requests: { cpu: 250m, memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: configuration, mountPath: /etc/cassmail, readOnly: true }
            - { name: tls, mountPath: /run/secrets/tls, readOnly: true }
            - { name: secrets, mountPath: /run/secrets/cassmail, readOnly: true }
            - { name: data, mountPath: /var/lib/cassmail }
      volumes:
        - name: configuration
          configMap: { name: cassmail }
        # 288 is the mode 0440: cassmail refuses secrets that every user can read.
        - name: tls
          secret: { secretName: cassmail-tls, defaultMode: 288 }
        - name: secrets
          secret: { secretName: cassmail, defaultMode: 288 }
        # Only the admin socket; all mail is in Cassandra.
        - name: data
          emptyDir: {}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cassmail
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: cassmail
      app.kubernetes.io/component: server
