{{/* (dict top, script, account, and optionally args and admin) */}}
{{- define "fastpath.jobPod" }}
{{- $name := include "fastpath.name" .top }}{{ $values := .top.Values -}}
spec:
  serviceAccountName: {{ .account }}
  restartPolicy: Never
  {{- include "fastpath.podSecurity" . | nindent 2 }}
  volumes:
    - {name: temporary, emptyDir: {medium: Memory}}
    {{- if .admin }}
    - name: cluster
      projected:
        defaultMode: 0440
        sources:
          - secret: {name: {{ $name }}, items: [{key: admin.key, path: admin.key}]}
          - secret: {name: {{ include "fastpath.tlsSecret" .top | quote }}, items: [{key: ca.crt, path: ca.crt}]}
    {{- end }}
  containers:
    - name: {{ .script }}
      image: {{ quote $values.image }}
      command: {{- include "fastpath.script" (list .top "api" .script) | nindent 8 }}
      args: {{ .args | default list | toJson }}
      {{- include "fastpath.containerSecurity" . | nindent 6 }}
      resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {memory: 256Mi}}
      volumeMounts:
        - {name: temporary, mountPath: /var/tmp}
        {{- if .admin }}
        - {name: cluster, mountPath: /etc/fastpath/cluster, readOnly: true}
        {{- end }}
      env:
        - {name: STATEFULSET, value: {{ $name }}}
        - {name: NAMESPACE, value: {{ quote .top.Release.Namespace }}}
        - {name: DOMAIN, value: {{ include "fastpath.domain" .top }}}
        - {name: GATEWAY, value: {{ $name }}-gateway.{{ .top.Release.Namespace }}.svc}
        - {name: TLS_SECRET, value: {{ include "fastpath.tlsSecret" .top | quote }}}
        - {name: REPLICAS, value: {{ quote $values.replicas }}}
        - {name: CONFIRMED, value: {{ quote $values.confirmShrink }}}
        - {name: FASTPATH_ENDPOINTS, value: "$(DOMAIN):7400"}
        {{- if .admin }}
        - {name: FASTPATH_TLS_CA, value: /etc/fastpath/cluster/ca.crt}
        - {name: FASTPATH_KEY_FILE, value: /etc/fastpath/cluster/admin.key}
        {{- end }}
{{- end }}

{{- if not .Values.plain }}
{{- $name := include "fastpath.name" . }}
{{- $account := print $name "-secrets" }}
{{- $keys := list (print $name "-client chart_client --read * --write * --manage *") }}
{{- $readable := list $name (include "fastpath.tlsSecret" .) (print $name "-authority") (print $name "-client") }}
{{- range include "fastpath.programs" . | fromJson }}
  {{- $keys = append $keys (printf "%s chart%s %s" .key (trimPrefix $name .key | replace "-" "_") .rights) }}
  {{- $readable = append $readable .key }}
{{- end }}
{{- $pod := include "fastpath.jobPod" (dict "top" . "script" "secrets" "account" $account "args" $keys) }}
{{- $pod = include "fastpath.otherPod" (list . $pod dict) }}
# The job notes here that the release has a cluster. From then on, empty volumes create no other.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-state
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $account }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: {{ uniq $readable | toJson }}}
  - {apiGroups: [""], resources: [configmaps], verbs: [patch], resourceNames: [{{ $name }}-state]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $account }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $account }}}
subjects: [{kind: ServiceAccount, name: {{ $account }}}]
---
# Helm never sees the generated Secrets, so no upgrade, rollback or uninstall can touch them.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $account }}-{{ print .Release.Revision $pod | sha256sum | trunc 6 }}
  labels: {app: {{ $account }}}
spec:
  backoffLimit: 10
  template: {{- $pod | nindent 4 }}
{{- $hooks := dict "rollback" "pre-rollback" }}
{{- if .Values.confirmShrink }}{{ $_ := set $hooks "shrink" "pre-upgrade" }}{{ end }}
{{- range $script, $hook := $hooks }}
{{- $pod := include "fastpath.jobPod" (dict "top" $ "script" $script "account" $name "admin" (eq $script "shrink")) }}
{{- $pod = include "fastpath.otherPod" (list $ $pod dict) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $script }}-{{ sha256sum $pod | trunc 6 }}  # `kubectl apply` cannot change a job.
  annotations:
    helm.sh/hook: {{ $hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template: {{- $pod | nindent 4 }}
{{- end }}
{{- end }}
