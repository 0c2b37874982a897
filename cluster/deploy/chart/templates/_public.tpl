{{- /* "name" or "ip" if a certificate can have this host, and otherwise nothing. */ -}}
{{- define "keysteward.hostKind" -}}
{{- $label := "[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?" -}}
{{- $byte := "(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])" -}}
{{- $group := "[0-9a-f]{1,4}" -}}
{{- $groups := printf "(%s(:%s){0,6})?" $group $group -}}
{{- if regexMatch "^[0.:]*$" . -}}
{{- else if regexMatch (printf "^(%s(\\.%s){3}|%s(:%s){7}|%s::%s)$" $byte $byte $group $group $groups $groups) . -}}
ip
{{- else if and (regexMatch (printf "^%s(\\.%s)*$" $label $label) .) (not (regexMatch "^[0-9.]+$" .)) (le (len .) 253) -}}
name
{{- end -}}
{{- end -}}

{{- /* The address at which people sign in, such as https://keys.example.org. */ -}}
{{- define "keysteward.signInUrl" -}}
{{- (.Values.oidc).redirectUrl | default "" | trimSuffix "/v1/session/oidc/callback" -}}
{{- end -}}

{{- /*
The hosts at which people reach the API, as JSON with a list for each keysteward.hostKind. A host of oidc.redirectUrl that no
certificate can have is left out, because a release that has one must still upgrade.
*/ -}}
{{- define "keysteward.publicHosts" -}}
{{- $signIn := regexReplaceAll "^https?://|:[0-9]*$" (include "keysteward.signInUrl" .) "" | trimAll "[]" | trimSuffix "." -}}
{{- $hosts := dict "name" list "ip" list -}}
{{- $routed := and (.Values.httpRoute).enabled (.Values.httpRoute).hostnames -}}
{{- range $host := concat (list $signIn) (.Values.publicNames | default list) ($routed | default list) -}}
{{- with include "keysteward.hostKind" (lower $host) -}}
{{- $_ := set $hosts . (append (get $hosts .) (lower $host) | uniq) -}}
{{- end -}}
{{- end -}}
{{- toJson $hosts -}}
{{- end -}}

{{- define "keysteward.checkPublic" -}}
{{- range .Values.publicNames -}}
{{- if not (include "keysteward.hostKind" (lower .)) -}}
{{- fail (printf "publicNames %q: expected a host name such as keys.example.org or an IP address, without https://, port or *" .) -}}
{{- end -}}
{{- end -}}
{{- if and (.Values.ingress).enabled (not (include "keysteward.publicHosts" . | fromJson).name) -}}
{{- fail "ingress.enabled needs a host name, not only an IP address: set oidc.redirectUrl or publicNames" -}}
{{- end -}}
{{- if (.Values.httpRoute).enabled -}}
{{- if not .Values.httpRoute.parentRefs -}}
{{- fail "httpRoute.enabled needs httpRoute.parentRefs, such as [{name: GATEWAY, namespace: NAMESPACE, sectionName: HTTPS-LISTENER}]: `kubectl describe gateways -A` lists them" -}}
{{- end -}}
{{- range .Values.httpRoute.parentRefs -}}
{{- if not (or .sectionName .port) -}}
{{- fail (printf "httpRoute.parentRefs must name the HTTPS listener of %s as sectionName or port, or an HTTP listener would serve the API in plain text too: `kubectl describe gateways -A` lists them" .name) -}}
{{- end -}}
{{- if or (eq (int .port) 80) (has .sectionName (list "http" "web")) -}}
{{- fail (printf "httpRoute.parentRefs names the HTTP listener of %s (port 80, or sectionName http or web), which would carry tokens and private keys in plain text: name its HTTPS listener, which `kubectl describe gateways -A` lists" .name) -}}
{{- end -}}
{{- end -}}
{{- if not (include "keysteward.routeHosts" . | fromJsonArray) -}}
{{- fail "httpRoute.enabled needs a host name, not only an IP address: set oidc.redirectUrl, publicNames or httpRoute.hostnames" -}}
{{- end -}}
{{- range .Values.httpRoute.hostnames -}}
{{- if ne (include "keysteward.hostKind" (lower . | trimPrefix "*.")) "name" -}}
{{- fail (printf "httpRoute.hostnames %q: expected a host name such as keys.example.org, without https:// or port" .) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if has (int .Values.service.publicPort) (list 8200 9000) -}}
{{- fail (printf "service.publicPort %d: the API already uses port 8200, and the signer uses 9000; set another port, or 0" (int .Values.service.publicPort)) -}}
{{- end -}}
{{- end -}}

{{- /*
"true" if the API's certificate exists and a public host is new. The StatefulSet records the former hosts, because Helm cannot
read a certificate.
*/ -}}
{{- define "keysteward.hasNewPublicHost" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "keysteward.fullname" .) -}}
{{- $old := dig "metadata" "annotations" "keysteward.io/public-hosts" "" $set | splitList "," -}}
{{- $new := include "keysteward.publicHostList" . | splitList "," | compact -}}
{{- if and (lookup "v1" "Secret" .Release.Namespace (include "keysteward.secret.apiTls" .)) (ne (concat $old $new | uniq | len) (len $old)) -}}
true
{{- end -}}
{{- end -}}

{{- define "keysteward.publicHostList" -}}
{{- $hosts := include "keysteward.publicHosts" . | fromJson -}}
{{- concat $hosts.name $hosts.ip | join "," -}}
{{- end -}}
