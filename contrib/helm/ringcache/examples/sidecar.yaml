# An application with a sidecar, for the release "ringcache" with sidecars.enabled=true in the same
# namespace. Before Kubernetes 1.29, move the sidecar to "containers" and remove restartPolicy.
# The pod meets the restricted Pod Security level. If the release has a password (auth), enable the
# lines that start with "# auth:".
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app
spec:
  selector:
    matchLabels:
      app: app
  template:
    metadata:
      labels:
        app: app
        ringcache/sidecar-of: ringcache  # the network policy admits this label to the peer port
    spec:
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: app
          image: registry.example.org/app:latest  # connects to 127.0.0.1:11211
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
      initContainers:
        - name: ringcache
          image: registry.example.org/ringcached:latest
          restartPolicy: Always  # starts before the application, and stops after it
          args:
            - --sidecar
            - --join=ringcache-seed.$(NAMESPACE).svc,ringcache-nodes.$(NAMESPACE).svc
            - --secret=/etc/ringcache/secret
            - --watch-secret
            - --memory-limit=64
            # auth: - --password-file=/etc/ringcache-auth/password
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # auth: - {name: RINGCTL_PASSWORD_FILE, value: /etc/ringcache-auth/password}
          # Remove this probe if the application should start while the cluster is down.
          startupProbe:
            exec:
              command: [ringctl, ready]
            timeoutSeconds: 5
            periodSeconds: 1
            failureThreshold: 120
          resources:
            requests:
              memory: 128Mi  # --memory-limit, plus 64 for the program and its buffers
            limits:
              memory: 1412Mi  # the peak that `ringcached --check-config` prints for these args
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            seccompProfile:
              type: RuntimeDefault
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: ringcache
              mountPath: /etc/ringcache
              readOnly: true
            # auth: - {name: ringcache-auth, mountPath: /etc/ringcache-auth, readOnly: true}
      volumes:
        - name: ringcache
          secret:
            secretName: ringcache-sidecar
        # auth: - {name: ringcache-auth, secret: {secretName: ringcache-password}}  # or auth.existingSecret
