{{- /* The part of the notes about how people reach the API. */ -}}
{{- define "keysteward.publicNotes" -}}
{{- $name := include "keysteward.fullname" . -}}
{{- $namespace := .Release.Namespace -}}
{{- $hosts := include "keysteward.publicHostList" . | replace "," ", " -}}
{{- if (.Values.oidc).issuer }}

Allow the redirect URL {{ .Values.oidc.redirectUrl }} for the client {{ .Values.oidc.clientId }} at {{ .Values.oidc.issuer }}.
{{- if .Values.oidc.users }}
People then sign in with:
     keysteward login --sso --server {{ include "keysteward.signInUrl" . }}
{{- else }}
WARNING: oidc.users is empty, so no one can sign in. Add an entry such as {group: staff, role: user}.
{{- end }}
{{- end }}
{{- if (.Values.httpRoute).enabled }}

Point {{ include "keysteward.routeHosts" . | fromJsonArray | join ", " }} at the address of the Gateway. Check that it has accepted the route:
     kubectl -n {{ $namespace }} describe httproute {{ $name }}
If it answers 404 or 500, see "Gateway" in docs/start/kubernetes.md.
{{- else if include "keysteward.hasTlsPolicy" . }}

Send your own route to port 8200 of the Service {{ $name }}: see "Gateway" in docs/start/kubernetes.md.
{{- end }}
{{- if (.Values.ingress).enabled }}

Point {{ (include "keysteward.publicHosts" . | fromJson).name | join ", " }} at the address of the Ingress:
     kubectl -n {{ $namespace }} get ingress {{ $name }}
Its controller must use HTTPS with the pods, or it answers 400: see "Ingress and proxies" in docs/start/kubernetes.md.
{{- if not .Values.ingress.tlsSecret }}
ingress.tlsSecret is not set, so the controller's default certificate must be valid for that address.
{{- end }}
{{- else if include "keysteward.proxied" . }}
{{- else if and $hosts (eq .Values.service.type "ClusterIP") }}

The chart does not expose {{ $hosts }}. Set httpRoute.enabled or ingress.enabled, or see "Public address" in docs/start/kubernetes.md.
{{- else if $hosts }}

Point {{ $hosts }} at the address of the Service:
     kubectl -n {{ $namespace }} get service {{ $name }}
{{- if not .Values.service.publicPort }}
It serves the API only on port 8200. For an address without a port, set service.publicPort to 443.
{{- end }}
People's browsers and programs must trust the API's CA: see "Public address" in docs/start/kubernetes.md.
{{- end }}
{{- if and $hosts (not (include "keysteward.proxied" .)) (not .Values.certManager.enabled) }}
{{- if .Values.secrets.apiTls }}

The certificate in the Secret {{ .Values.secrets.apiTls }} must be valid for {{ $hosts }}, unless a proxy serves its own certificate.
{{- else if not (include "keysteward.hasNewPublicHost" .) }}
{{- else if include "keysteward.renews" . }}

The API's certificate becomes valid for {{ $hosts }} with the next run of the CronJob {{ $name }}-renew. To run it now:
     kubectl -n {{ $namespace }} create job --from=cronjob/{{ $name }}-renew {{ $name }}-renew-{{ .Release.Revision }}
{{- else }}

WARNING: the API's existing certificate may not be valid for {{ $hosts }}. Set initJob.enabled and renewal.enabled to add new names.
{{- end }}
{{- end }}
{{- end -}}
