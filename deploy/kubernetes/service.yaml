# The public address of cassmail, for embedded.yaml and for cassandra.yaml; see
# docs/manual/containers.md.
apiVersion: v1
kind: Service
metadata:
  name: cassmail
spec:
  type: LoadBalancer
  # Keeps the addresses of clients, if the load balancer forwards packets. Otherwise limits and
  # blocked logins would count all clients of a Kubernetes node as one source.
  externalTrafficPolicy: Local
  selector:
    app.kubernetes.io/name: cassmail
    app.kubernetes.io/component: server
  ports:
    - { name: mx, port: 25, targetPort: mx }
    - { name: submission, port: 587, targetPort: submission }
    - { name: submissions, port: 465, targetPort: submissions }
    - { name: imap, port: 143, targetPort: imap }
    - { name: imaps, port: 993, targetPort: imaps }
    - { name: pop3, port: 110, targetPort: pop3 }
    - { name: pop3s, port: 995, targetPort: pop3s }
