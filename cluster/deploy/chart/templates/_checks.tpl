{{- /* Checks that the schema cannot express. */ -}}
{{- define "keysteward.checks" -}}
{{- if and .Release.IsInstall (lt (int .Values.replicas) (int .Values.founders)) -}}
{{- fail (printf "replicas %d, founders %d: a new cluster needs all founders; set replicas to at least founders" (int .Values.replicas) (int .Values.founders)) -}}
{{- end -}}
{{- include "keysteward.checkScale" . -}}
{{- include "keysteward.checkLease" . -}}
{{- include "keysteward.checkMetadata" . -}}
{{- include "keysteward.checkPublic" . -}}
{{- if and (not .Values.pods) .Values.allowedNamespaces -}}
{{- fail "allowedNamespaces needs pods: with pods [], no pod may request keys" -}}
{{- end -}}
{{- if and (not .Values.pods) (ne .Values.leaderService.type "ClusterIP") -}}
{{- fail "leaderService needs pods: with pods [], the leader may not label its pod. Use service and publicNames instead" -}}
{{- end -}}
{{- if and .Values.logicalClouds.enabled .Values.logicalClouds.disabled -}}
{{- fail "logicalClouds: enabled and disabled are mutually exclusive" -}}
{{- end -}}
{{- if and .Values.withoutKek (not .Values.extraSeal) -}}
{{- fail "withoutKek needs extraSeal: a cluster needs at least one key-encryption key" -}}
{{- end -}}
{{- if and (dig "limits" "memory" "" .Values.resources) (not (include "keysteward.goMemLimit" .)) -}}
{{- fail (printf "resources.limits.memory %v: expected Mi or Gi, such as 1Gi, to set the limit of Go's heap" .Values.resources.limits.memory) -}}
{{- end -}}
{{- if ne (eq .Values.backups.every "") (eq .Values.backups.to "") -}}
{{- fail "backups.every and backups.to must be set together" -}}
{{- end -}}
{{- if and (or .Values.backups.s3.endpoint .Values.backups.s3.region .Values.backups.s3.pathStyle .Values.backups.s3.secret) (not (hasPrefix "s3://" .Values.backups.to)) -}}
{{- fail "backups.s3 needs backups.to s3://BUCKET/PREFIX" -}}
{{- end -}}
{{- with .Values.deposits -}}
{{- if .executionRpc -}}
{{- if not $.Values.network.name -}}
{{- fail "deposits.executionRpc needs network.name, so that no deposits are made on another network" -}}
{{- end -}}
{{- $pays := or .enabled .funding.secret .funding.signer -}}
{{- if and $pays (eq .blsWithdrawal (ne .withdrawalAddress "")) -}}
{{- fail "deposits: set either deposits.withdrawalAddress or deposits.blsWithdrawal" -}}
{{- end -}}
{{- if and .blsWithdrawal .compounding -}}
{{- fail "deposits.compounding needs deposits.withdrawalAddress" -}}
{{- end -}}
{{- if and $pays (eq (ne .funding.secret "") (ne .funding.signer "")) -}}
{{- fail "deposits.funding: set either deposits.funding.secret or deposits.funding.signer" -}}
{{- end -}}
{{- if and .funding.signer (not .funding.address) -}}
{{- fail "deposits.funding.signer needs deposits.funding.address" -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if and ($.Values.signer).enabled (not $.Values.network.name) -}}
{{- fail "signer.enabled needs network.name: slashing protection depends on the chain's clock" -}}
{{- end -}}
{{- if and ($.Values.signer).operations (not ($.Values.signer).enabled) -}}
{{- fail "signer.operations needs signer.enabled" -}}
{{- end -}}
{{- with int ($.Values.signer).confirmAttestations -}}
{{- $nodes := len (regexFindAll "(^|,)https?://" (join "," $.Values.beaconApi) -1) -}}
{{- if not ($.Values.signer).enabled -}}
{{- fail "signer.confirmAttestations needs signer.enabled" -}}
{{- end -}}
{{- if or (gt . $nodes) (le (mul 2 .) $nodes) -}}
{{- fail (printf "signer.confirmAttestations %d: expected a majority of the %d beacon nodes in beaconApi" . $nodes) -}}
{{- end -}}
{{- end -}}
{{- if and $.Values.beaconApi (not .Values.network.name) -}}
{{- fail "beaconApi needs network.name" -}}
{{- end -}}
{{- if and (eq .Values.network.name "custom") (not .Values.beaconApi) -}}
{{- with .Values.network.custom -}}
{{- if not (and .chainId .depositContract .forkVersion) -}}
{{- fail "network.custom: chainId, depositContract and forkVersion are required, unless you set beaconApi, from which the servers read them" -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if and .Values.metrics.serviceMonitor.enabled (not .Values.metrics.serviceMonitor.certificateSecret) (not .Values.metrics.serviceMonitor.tokenSecret.name) -}}
{{- fail "metrics.serviceMonitor needs tokenSecret or certificateSecret: a Secret with an access token or a client certificate of the role viewer" -}}
{{- end -}}
{{- end -}}

{{- /*
Scaling down must keep a majority of the old members, or the removal of the others cannot be committed. This uses
lookup, which returns nothing in `helm template` and other renderers.
*/ -}}
{{- define "keysteward.checkScale" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "keysteward.fullname" .) -}}
{{- if $set -}}
{{- $old := max (int (dig "spec" "replicas" 1 $set)) (int (dig "status" "replicas" 0 $set)) -}}
{{- $new := int .Values.replicas -}}
{{- if lt $new $old -}}
{{- if or (lt $new 3) (gt (sub $old $new) (div (sub $old 1) 2)) -}}
{{- $least := max 3 (sub $old (div (sub $old 1) 2)) -}}
{{- $least = add $least (sub 1 (mod $least 2)) -}}{{- /* the schema accepts only odd numbers */ -}}
{{- $next := "" -}}
{{- if lt $least $old -}}
{{- $next = printf ". First set replicas to %d, and continue when `keysteward cluster status` shows only those members" $least -}}
{{- end -}}
{{- fail (printf "replicas %d, but %d pods run: the remaining members would not be a majority, and the cluster would stop%s" $new $old $next) -}}
{{- end -}}
{{- end -}}
{{- $peers := printf "--peers=%s" (include "keysteward.peers" .) -}}
{{- range $container := $set.spec.template.spec.containers -}}
{{- range $arg := $container.args -}}
{{- if and (eq $container.name "keysteward") (hasPrefix "--peers=" $arg) (ne $arg $peers) -}}
{{- if ne (len (splitList "," $arg)) (int $.Values.founders) -}}
{{- fail (printf "founders %d: founders cannot change after installation (to scale, set replicas). Installed: %s" (int $.Values.founders) $arg) -}}
{{- end -}}
{{- /* A ready pod shows that the installed domain works. Without one, a change is safe: a member that has data never bootstraps. */ -}}
{{- if dig "status" "readyReplicas" 0 $set -}}
{{- fail (printf "clusterDomain %s: clusterDomain cannot change while a pod is ready, because the members use the installed domain to reach each other. Keep that value, or see \"No pod starts\" in docs/start/kubernetes.md. Installed: %s" $.Values.clusterDomain $arg) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* The server checks this too, but only after the pods restarted. */ -}}
{{- define "keysteward.checkLease" -}}
{{- $duration := .Values.witness.leaseDuration -}}
{{- $seconds := include "keysteward.seconds" $duration | float64 -}}
{{- if and (gt $seconds 0.0) (lt $seconds 180.0) (ne .Values.network.name "custom") -}}
{{- fail (printf "witness.leaseDuration %s: expected at least 3m (less only on a custom network), or \"0\" for none" $duration) -}}
{{- end -}}
{{- end -}}

{{- /* Services, the StatefulSet and the PodDisruptionBudget select pods by these labels. */ -}}
{{- define "keysteward.checkMetadata" -}}
{{- range $where, $map := dict "podLabels" .Values.podLabels "podAnnotations" .Values.podAnnotations -}}
{{- range $key, $_ := $map -}}
{{- if or (hasPrefix "keysteward.io/" $key) (and (eq $where "podLabels") (hasPrefix "app.kubernetes.io/" $key)) -}}
{{- fail (printf "%s: %s is reserved for the chart" $where $key) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* "true" if this upgrade finds pods, but no ready one. A rolling update then stalls after its first pod. */ -}}
{{- define "keysteward.noPodReady" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "keysteward.fullname" .) -}}
{{- if and (dig "status" "replicas" 0 $set) (not (dig "status" "readyReplicas" 0 $set)) -}}
true
{{- end -}}
{{- end -}}
