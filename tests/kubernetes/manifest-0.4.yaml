# A cluster with TLS and access keys. cluster/DEPLOYING.md tells how to make its secret and to apply it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: fastpath
data:
  # A node reads it when it starts. The flags in the container's command override it.
  # Add each file that it names to the secret.
  fastpathd.toml: |
    log_level = "warn"

    #[backup]
    #folder = "s3://company-backups/fastpath"
    #master_keys_file = "/etc/fastpath/secrets/backup.keys"

    #[s3]
    #endpoint = "https://s3.eu-west-1.amazonaws.com"
    #region = "eu-west-1"
    #credentials_file = "/etc/fastpath/secrets/s3.credentials"

    #[region]
    #name = "east"
    #[region.peers.west]
    #endpoints = ["fastpath.west.example.com:7400"]
    #ca_file = "/etc/fastpath/secrets/west-ca.crt"
    #access_key_file = "/etc/fastpath/secrets/west.key"
---
apiVersion: v1
kind: Service
metadata:
  name: fastpath
spec:
  # Each pod gets a name, also before it is ready: the nodes must find each other first.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: fastpath}
  ports:
    - {name: client, port: 7400}
    - {name: peer, port: 7401}
    - {name: http, port: 7402}
---
apiVersion: v1
kind: Service
metadata:
  name: fastpath-gateway
spec:
  selector: {app: fastpath}
  ports:
    - {name: gateway, port: 7403}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: fastpath
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: fastpath}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: fastpath
spec:
  serviceName: fastpath
  replicas: 3
  podManagementPolicy: Parallel  # No pod gets ready without a majority.
  minReadySeconds: 5
  selector:
    matchLabels: {app: fastpath}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 50Gi}
  template:
    metadata:
      labels: {app: fastpath}
    spec:
      terminationGracePeriodSeconds: 3600  # A drain copies 32 MiB a second.
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 7400
        runAsGroup: 7400
        fsGroup: 7400
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # Remove the first constraint if your machines have no zones.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app: fastpath}
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app: fastpath}
      volumes:
        - name: secrets
          secret: {secretName: fastpath, defaultMode: 0440}
        - name: config
          configMap: {name: fastpath}
        - name: temporary  # For the encrypted files of a large restore or export of a past time.
          emptyDir: {}
      containers:
        - name: fastpathd
          image: localhost/fastpath:dev
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: "1", memory: 4Gi}
            limits: {memory: 4Gi}  # The node fits itself into this.
          ports:
            - {name: client, containerPort: 7400}
            - {name: peer, containerPort: 7401}
            - {name: http, containerPort: 7402}
            - {name: gateway, containerPort: 7403}
          volumeMounts:
            - {name: data, mountPath: /var/lib/fastpath}
            - {name: secrets, mountPath: /etc/fastpath/secrets, readOnly: true}
            - {name: config, mountPath: /etc/fastpath/config, readOnly: true}
            - {name: temporary, mountPath: /var/tmp}
          env:
            # These first pods keep their replicas when they stop. Never scale below this number.
            - {name: PERMANENT_PODS, value: "3"}
            # The cluster starts with so many groups. If this is empty, it starts with two and splits them as it grows.
            - {name: DATA_GROUPS, value: ""}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
            - {name: DOMAIN, value: fastpath.$(NAMESPACE).svc}
            - {name: HOST, value: $(POD).$(DOMAIN)}
            - {name: DATA, value: /var/lib/fastpath}
            - {name: CONFIG, value: /etc/fastpath/config/fastpathd.toml}
            - {name: SECRETS, value: /etc/fastpath/secrets}
            # For the command line, also under `kubectl exec`.
            - {name: FASTPATH_ENDPOINTS, value: "$(HOST):7400"}
            - {name: FASTPATH_TLS_CA, value: $(SECRETS)/ca.crt}
            - {name: FASTPATH_KEY_FILE, value: $(SECRETS)/admin.key}
          command:
            - sh
            - -ec
            - |
              own_id() { fastpath cluster status | sed -n "s/^\([0-9]*\)  *$HOST:7400 .* up\$/\1/p"; }
              if [ -e "$DATA/DRAINED" ]; then
                (until fastpath cluster add --no-wait "`own_id`"; do sleep 1; done; rm "$DATA/DRAINED") &
              fi
              if [ "$POD" = fastpath-0 ]; then set -- --bootstrap ${DATA_GROUPS:+--groups "$DATA_GROUPS"}; fi
              case $POD_IP in *:*) all='[::]' ;; *) all=0.0.0.0 ;; esac
              ip=${LISTEN_IP:-$all}
              exec fastpathd "$@" --config "$CONFIG" --data "$DATA" --host "$MACHINE" ${ZONE:+--zone "$ZONE"} \
                --seed "fastpath-0.$DOMAIN:7401,fastpath-1.$DOMAIN:7401,fastpath-2.$DOMAIN:7401" \
                --client-listen "$ip:7400" --client-advertise "$HOST:7400" \
                --peer-listen "$ip:7401" --peer-advertise "$HOST:7401" \
                --http-listen "$ip:7402" --http-advertise "$HOST:7402" --gateway-listen "$ip:7403" \
                --tls-ca "$SECRETS/ca.crt" --tls-crl "$SECRETS/ca.crl" \
                --tls-cert "$SECRETS/node.crt" --tls-key "$SECRETS/node.key" \
                --admin-key-file "$FASTPATH_KEY_FILE" --require-keys --require-tls
          lifecycle:
            preStop:
              exec:
                # A permanent pod only waits until every group can do without it. On SIGTERM, which
                # follows, the node hands its leadership over.
                command:
                  - sh
                  - -ec
                  - |
                    if [ "${POD##*-}" -lt "$PERMANENT_PODS" ]; then
                      exec fastpath --timeout 300 cluster rolling-restart --dry-run
                    fi
                    touch "$DATA/DRAINED"
                    # By id: if the pod has lost a volume, the lost node has the same address.
                    own_id() { fastpath cluster status | sed -n "s/^\([0-9]*\)  *$HOST:7400 .* up\$/\1/p"; }
                    until id=`own_id` && [ -n "$id" ]; do sleep 1; done
                    exec fastpath --timeout 300 cluster drain "$id"
          # /readyz also fails without a majority. A restart would not help then.
          # An image of 0.2 lacks that path, and needs /health.
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 3
          startupProbe:
            httpGet: {path: /metrics, port: http, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /metrics, port: http, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 40
