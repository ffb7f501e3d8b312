{{- $cluster := include "fastpath.name" . }}
{{- range $name, $program := include "fastpath.programs" . | fromJson }}
{{- $pod := include "fastpath.otherPod" (list $ (include "fastpath.programPod" (list $ $name $program)) .podTemplate) }}
---
{{- if eq .kind "backup" }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  labels: {fastpath/cluster: {{ $cluster }}}
spec:
  schedule: {{ quote .schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template: {{- $pod | nindent 8 }}
{{- else }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {fastpath/cluster: {{ $cluster }}}
spec:
  replicas: {{ hasKey . "replicas" | ternary .replicas 2 }}
  minReadySeconds: {{ eq .kind "trigger" | ternary 20 5 }}  # Some faults of a trigger show only in its first delivery.
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}  # A working pod stops only after its successor is ready.
  selector:
    matchLabels: {app: {{ $name }}}
  template: {{- $pod | nindent 4 }}
{{- end }}
{{- if eq .kind "pair" }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  clusterIP: None  # A caller of /wait must find the active daemon among them.
  publishNotReadyAddresses: true
  selector: {app: {{ $name }}}
  ports:
    - {name: http, port: 7490}
{{- end }}
{{- end }}
