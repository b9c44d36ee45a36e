{{/* Kubernetes appends 11 characters to a StatefulSet's name in a label of at most 63. */}}
{{- define "moldau.name" -}}
{{- ternary .Release.Name (printf "%s-moldau" .Release.Name) (contains "moldau" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{/* What follows a pod's name in its DNS name. */}}
{{- define "moldau.domain" -}}
{{ include "moldau.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "moldau.selector" -}}
app.kubernetes.io/name: moldau
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "moldau.labels" -}}
{{ include "moldau.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{/* The founding voters, as ID@HOST:PORT. */}}
{{- define "moldau.voters" -}}
{{- range $id := until (int .Values.initialVoters) -}}
{{ if $id }},{{ end }}{{ $id }}@{{ include "moldau.name" $ }}-{{ $id }}.{{ include "moldau.domain" $ }}:9093
{{- end -}}
{{- end }}

{{/* The controllers through which a pod joins. They do not depend on replicas, so scaling restarts no pod. */}}
{{- define "moldau.contacts" -}}
{{- range $id := until (int (max 3 .Values.initialVoters)) -}}
{{ if $id }},{{ end }}{{ include "moldau.name" $ }}-{{ $id }}.{{ include "moldau.domain" $ }}:9093
{{- end -}}
{{- end }}

{{/* With --reuse-values, a release from before this value has none. */}}
{{- define "moldau.protocol" -}}
{{ .Values.protocol | default "PLAINTEXT" }}
{{- end }}

{{- define "moldau.properties" -}}
{{- $settings := dict
  "process.roles" "broker,controller"
  "listeners" (printf "%s://:9092,CONTROLLER://:9093" (include "moldau.protocol" .))
  "controller.listener.names" "CONTROLLER"
  "controller.listener.enable" true
  "http.listener" ":8080"
  "cluster.secret.file" "/etc/moldau/secret/cluster.secret"
  "log.dirs" "/var/lib/kafka/data" -}}
{{- with .Values.expectedClusterId -}}
{{- $_ := set $settings "expected.cluster.id" . -}}
{{- end -}}
{{- range $name, $value := .Values.config -}}
{{- if or (hasKey $settings $name) (has $name (list "node.id" "broker.id" "advertised.listeners" "controller.quorum.voters" "controller.quorum.join")) -}}
{{- fail (printf "config: the chart sets %s itself; remove it from your values" $name) -}}
{{- end -}}
{{- $_ := set $settings $name $value -}}
{{- end -}}
{{- if not (hasKey $settings "default.replication.factor") -}}
{{- $_ := set $settings "default.replication.factor" (min 3 .Values.initialVoters) -}}
{{- end -}}
{{- range $name, $value := $settings }}
{{- /* toJson keeps large numbers out of exponent notation. */}}
{{ $name }}={{ ternary $value (toJson $value) (kindIs "string" $value) }}
{{- end }}
{{- end }}
