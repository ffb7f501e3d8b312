{{- /*
Refuses an upgrade that lacks a value which the running objects have, if its default could lose data or weaken security.
values.yaml leaves these values out, so a default that is meant differs from one that is forgotten. It renders nothing.
*/}}

{{- /* (list VALUE LOSS DEFAULT) */}}
{{- define "fastpath.forgotten" }}
{{- fail (printf "the values no longer have %s, so %s. Repeat it, or set it to %s" (first .) (index . 1) (last .)) }}
{{- end }}

{{- /* (list POD FIELD...): names what a podTemplate can add to a pod's template, without the parts that other values add. */}}
{{- define "fastpath.podParts" }}
{{- $pod := first . }}{{ $parts := list }}
{{- range $kind := list "labels" "annotations" }}
  {{- range dig "metadata" $kind dict $pod | keys }}{{ $parts = append $parts (print $kind "." .) }}{{ end }}
{{- end }}
{{- range concat (rest .) (list "affinity" "initContainers" "runtimeClassName") }}
  {{- if get $pod.spec . }}{{ $parts = append $parts . }}{{ end }}
{{- end }}
{{- if has "securityContext" (rest .) }}
  {{- range $pod.spec.securityContext | default dict | keys }}{{ $parts = append $parts (print "securityContext." .) }}{{ end }}
{{- end }}
{{- range $pod.spec.volumes }}{{ $parts = append $parts (print "volumes." .name) }}{{ end }}
{{- range $pod.spec.containers }}
  {{- $parts = append $parts (print "containers." .name) }}
  {{- range .env }}{{ $parts = append $parts (print "env." .name) }}{{ end }}
{{- end }}
{{- without $parts "annotations.kubectl.kubernetes.io/restartedAt" "env.FASTPATH_MOVED_FROM" "volumes.backups" "volumes.secrets" "volumes.tls"
  | sortAlpha | toJson }}
{{- end }}

{{- /* (list VALUE RUNNING NEW FIELD...) */}}
{{- define "fastpath.keepsPatch" }}
{{- $fields := slice . 3 }}
{{- $new := include "fastpath.podParts" (prepend $fields (index . 2 | fromYaml)) | fromJsonArray }}
{{- range include "fastpath.podParts" (prepend $fields (index . 1)) | fromJsonArray }}
  {{- if not (has . $new) }}{{ include "fastpath.forgotten" (list (first $) (print "its pods would lose " .) "{}") }}{{ end }}
{{- end }}
{{- end }}

{{- $name := include "fastpath.name" . }}
{{- $namespace := .Release.Namespace }}

{{- with dig "spec" "template" dict (lookup "apps/v1" "StatefulSet" $namespace $name) }}
  {{- range .spec.volumes }}
    {{- if and (eq .name "secrets") (gt (dig "projected" "sources" list . | len) 1) (not (hasKey $.Values "secret")) }}
      {{- include "fastpath.forgotten" (list "secret" "the nodes would lose its files" `""`) }}
    {{- end }}
    {{- if and (eq .name "tls") (not $.Values.tls) }}
      {{- include "fastpath.forgotten" (list "tls" "the nodes would change to a generated authority" `{secret: ""}`) }}
    {{- end }}
  {{- end }}
  {{- range .spec.topologySpreadConstraints }}
    {{- if and (eq .topologyKey "topology.kubernetes.io/zone") (eq .whenUnsatisfiable "DoNotSchedule")
      (not (hasKey $.Values "requireZones")) (not (dig "spec" "topologySpreadConstraints" list ($.Values.podTemplate | default dict))) }}
      {{- include "fastpath.forgotten" (list "requireZones" "most pods could move into one zone" "false") }}
    {{- end }}
  {{- end }}
  {{- if not (hasKey $.Values "podTemplate") }}
    {{- include "fastpath.keepsPatch" (list "podTemplate" . (include "fastpath.nodeTemplate" $)
      "imagePullSecrets" "nodeSelector" "tolerations" "securityContext") }}
  {{- end }}
{{- end }}

{{- range $program, $values := include "fastpath.programs" . | fromJson }}
  {{- $path := .kind }}{{ $given := $values }}{{ $running := dict }}
  {{- if eq .kind "backup" }}
    {{- $given = $.Values.backup }}
    {{- $running = dig "spec" "jobTemplate" "spec" "template" dict (lookup "batch/v1" "CronJob" $namespace $program) }}
  {{- else }}
    {{- $running = dig "spec" "template" dict (lookup "apps/v1" "Deployment" $namespace $program) }}
    {{- if ne .kind "pair" }}{{ $path = printf "%ss.%s" .kind (trimPrefix (printf "%s-%s-" $name .kind) $program) }}{{ end }}
  {{- end }}
  {{- range dig "spec" "containers" list $running }}
    {{- if ne .name $values.kind }}{{ continue }}{{ end }}
    {{- $args := .args | default list | toJson }}
    {{- if and (eq .name "backup") (not (hasKey $given "args")) (ne $args (toJson $values.args)) }}
      {{- include "fastpath.forgotten" (list "backup.args"
        (printf "all but 28 backups would be deleted, and these arguments would be lost: %s" $args) (toJson $values.args)) }}
    {{- end }}
    {{- if and .envFrom (not (hasKey $given "secret")) (not (contains "envFrom" (toJson $given.podTemplate))) }}
      {{- include "fastpath.forgotten" (list (print $path ".secret") "its pods would lose their keys and passwords" `""`) }}
    {{- end }}
    {{- if and (eq .name "mirror") (not (hasKey $given "sourceTable")) (ne (index .command 3) (index .command 5)) }}
      {{- include "fastpath.forgotten" (list (print $path ".sourceTable") "another table would be copied" `""`) }}
    {{- end }}
  {{- end }}
  {{- if and $running (not (hasKey $given "podTemplate")) }}
    {{- include "fastpath.keepsPatch" (list (print $path ".podTemplate") $running (include "fastpath.programPod" (list $ $program $values))) }}
  {{- end }}
{{- end }}
