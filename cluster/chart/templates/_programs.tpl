{{/*
The programs that call the cluster, as a map by the names of their Deployments or CronJob. Each has its values, and `kind`, `command`,
`rights`, and `key`, the Secret of its access key. Other rights get another key, so that a bad rollout leaves the working pods' key alone.
*/}}
{{- define "fastpath.programs" }}
{{- $name := include "fastpath.name" . }}
{{- $all := dict }}
{{- if .Values.pair.config }}
  {{- $_ := set $all (print $name "-pair") (merge (dict "kind" "pair" "command" (list "fastpath-pair" "run")
    "rights" "--read * --write * --manage * --project *") .Values.pair) }}
{{- end }}
{{- range $group, $_ := .Values.triggers }}
  {{- $_ := set $all (print $name "-trigger-" $group) (merge (dict "kind" "trigger" "rights" (printf "--consume %s=%s" .table $group)
    "command" (list "fastpath" "stream" "trigger" .table "--group" $group "--metrics" "$(LISTEN)")) .) }}
{{- end }}
{{- range $mirror, $_ := .Values.mirrors }}
  {{- $tables := print .table ",fastpath_mirrors" }}
  {{- $_ := set $all (print $name "-mirror-" $mirror) (merge (dict "kind" "mirror"
    "rights" (printf "--read %s --write %s --manage %s" $tables $tables $tables)
    "command" (list "fastpath" "mirror" "run" (.sourceTable | default .table) "--to-table" .table "--metrics" "$(LISTEN)")) .) }}
{{- end }}
{{- with .Values.backup }}{{ if .schedule }}
  {{- $_ := set $all (print $name "-backup") (merge (dict "kind" "backup" "rights" "--read * --manage *"
    "command" (list "fastpath" "backup" "create" (hasPrefix "s3://" .to | ternary .to "/backups/fastpath"))) .) }}
  {{- if not (hasKey . "args") }}{{ $_ := set (get $all (print $name "-backup")) "args" (list "--keep" "28") }}{{ end }}
{{- end }}{{ end }}
{{- range $program, $_ := $all }}
  {{- $_ := set . "key" (printf "%s-%s" $program (sha256sum .rights | trunc 6)) }}
{{- end }}
{{- toJson $all }}
{{- end }}

{{/* (list $ NAME PROGRAM) */}}
{{- define "fastpath.programPod" }}
{{- $top := first . }}{{ $cluster := include "fastpath.name" $top }}{{ $name := index . 1 }}
{{- with last . -}}
metadata:
  labels: {app: {{ $name }}, fastpath/cluster: {{ $cluster }}, fastpath/program: {{ .kind }}}
  {{- if eq .kind "pair" }}
  annotations:
    {{- /* Each pod keeps its own file. A shared one would bring a bad edit to the working daemon. */}}
    fastpath/config: {{ printf "%s\n[fastpath]\nendpoints = [\"%s:7400\"]\n[http]\nlisten = \"0.0.0.0:7490\"\n" .config
      (include "fastpath.domain" $top) | toJson }}
  {{- end }}
spec:
  serviceAccountName: {{ $cluster }}
  automountServiceAccountToken: false
  {{- include "fastpath.podSecurity" . | nindent 2 }}
  {{- if eq .kind "backup" }}
  restartPolicy: Never
  {{- else }}
  topologySpreadConstraints:
    - {topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app: {{ $name }}}}}
  {{- end }}
  volumes:
    - {name: temporary, emptyDir: {}}
    - name: cluster
      projected:
        defaultMode: 0440
        sources:
          - secret: {name: {{ .key }}, items: [{key: FASTPATH_KEY, path: key}]}
          - secret: {name: {{ include "fastpath.tlsSecret" $top | quote }}, items: [{key: ca.crt, path: ca.crt}]}
          {{- if eq .kind "pair" }}
          - downwardAPI: {items: [{path: pair.toml, fieldRef: {fieldPath: "metadata.annotations['fastpath/config']"}}]}
          {{- end }}
    {{- with .secret }}
    - {name: secrets, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
    {{- end }}
    {{- $claim := and (eq .kind "backup") (not (hasPrefix "s3://" .to)) }}
    {{- if $claim }}
    - {name: backups, persistentVolumeClaim: {claimName: {{ quote .to }}}}
    {{- end }}
  containers:
    - name: {{ .kind }}
      image: {{ .image | default $top.Values.image | quote }}
      command: {{ toJson .command }}
      args: [{{ range .args }}{{ kindIs "string" . | ternary . (int64 .) | toString | toJson }}, {{ end }}]
      {{- include "fastpath.containerSecurity" . | nindent 6 }}
      resources: {{ .resources | default (dict "requests" (dict "cpu" "100m" "memory" "256Mi")) | toJson }}
      volumeMounts:
        - {name: temporary, mountPath: /var/tmp}
        - {name: cluster, mountPath: /etc/fastpath/cluster, readOnly: true}
        {{- if .secret }}
        - {name: secrets, mountPath: /etc/fastpath/secrets, readOnly: true}
        {{- end }}
        {{- if $claim }}
        - {name: backups, mountPath: /backups}
        {{- end }}
      {{- with .secret }}
      envFrom: [{secretRef: {name: {{ quote . }}}}]
      {{- end }}
      env:
        - {name: TMPDIR, value: /var/tmp}
        - {name: FASTPATH_ENDPOINTS, value: "{{ include "fastpath.domain" $top }}:7400"}
        - {name: FASTPATH_TLS_CA, value: /etc/fastpath/cluster/ca.crt}
        - {name: FASTPATH_KEY_FILE, value: /etc/fastpath/cluster/key}
        {{- if eq .kind "pair" }}
        - {name: FASTPATH_PAIR_CONFIG, value: /etc/fastpath/cluster/pair.toml}
        {{- else if ne .kind "backup" }}
        - {name: LISTEN, value: "0.0.0.0:7490"}
        {{- end }}
        {{- if eq .kind "mirror" }}
        - {name: FASTPATH_MIRROR_TO_ENDPOINT, value: "https://{{ $cluster }}-gateway.{{ $top.Release.Namespace }}.svc:7403"}
        - {name: FASTPATH_MIRROR_TO_CA, value: $(FASTPATH_TLS_CA)}
        - {name: FASTPATH_MIRROR_TO_KEY_FILE, value: $(FASTPATH_KEY_FILE)}
        {{- end }}
      {{- if ne .kind "backup" }}
      ports: [{name: http, containerPort: 7490}]
      readinessProbe:
        httpGet: {path: /readyz, port: http}
        periodSeconds: 5
        timeoutSeconds: 3
      livenessProbe:
        httpGet: {path: /metrics, port: http}
        timeoutSeconds: 5
        failureThreshold: 12
      {{- end }}
{{- end }}
{{- end }}
