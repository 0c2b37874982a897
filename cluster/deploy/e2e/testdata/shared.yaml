# Values of the validators' chart. The simulated client takes its first keys at once, and later ones at the start of an epoch, as
# Prysm does. It attests with each key in one slot. `beaconNode` is the test, which learns of each signature.
pool: shared
replicas: 2
client: simulated
network: custom
feeRecipient: "0x000000000000000000000000000000000000dEaD"
resources: {requests: {cpu: 10m, memory: 16Mi}}
terminationGracePeriodSeconds: 45 # four epochs are 32 s
clients:
  simulated:
    image: localhost/box:1
    command: [sh, -c]
    args:
      - |
        trap exit TERM
        get() { busybox wget -qO- "$@"; }
        pod=$(busybox hostname)
        while :; do
          duty=$(get {{ .Values.beaconNode }}/next-slot) || { sleep 1; continue; }
          slot=${duty%% *}
          if [ $((slot % 4)) = 0 ] || [ -z "$keys" ]; then
            keys=$(get http://127.0.0.1:9000/api/v1/eth2/publicKeys | grep -o '0x[0-9a-f]*')
          fi
          for key in $keys; do
            [ $((0x${key:97} % 4)) = $((slot % 4)) ] || continue
            get --header 'Content-Type: application/json' --post-data "${duty#* }" http://127.0.0.1:9000/api/v1/eth2/sign/$key >/dev/null &&
              get "{{ .Values.beaconNode }}/signed/$pod/$slot/$key" &
          done
        done
  # This client takes keys and never attests. It tells the test when it has a key.
  broken:
    image: localhost/box:1
    command: [sh, -c]
    args:
      - |
        trap exit TERM
        get() { busybox wget -qO- "$@"; }
        while sleep 1; do
          get http://127.0.0.1:9000/api/v1/eth2/publicKeys | grep -q 0x && get {{ .Values.beaconNode }}/broken-has-key
        done
# The IDs are like those that OpenShift assigns.
podSecurityContext: {runAsUser: 1000680000, runAsGroup: 0, fsGroup: 1000680000}
