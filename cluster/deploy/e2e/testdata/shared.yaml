# Values of the validators' chart. The simulated client takes its keys at the start of an epoch, as Prysm does, and attests with
# each in one slot. `beaconNode` is the test, which learns of each signature.
pool: shared
replicas: 2
client: simulated
feeRecipient: "0x000000000000000000000000000000000000dEaD"
resources: {requests: {cpu: 10m, memory: 16Mi}}
terminationGracePeriodSeconds: 40
clients:
  simulated:
    image: localhost/box:1
    command: [sh, -c]
    args:
      - |
        trap exit TERM
        get() { busybox wget -qO- "$@"; }
        while :; do
          duty=$(get {{ .Values.beaconNode }}/next-slot) || { sleep 1; continue; }
          slot=${duty%% *}
          [ $((slot % 4)) != 0 ] || keys=$(get http://127.0.0.1:9000/api/v1/eth2/publicKeys | grep -o '0x[0-9a-f]*')
          for key in $keys; do
            [ $((0x${key:97} % 4)) = $((slot % 4)) ] || continue
            get --header 'Content-Type: application/json' --post-data "${duty#* }" http://127.0.0.1:9000/api/v1/eth2/sign/$key >/dev/null &&
              get "{{ .Values.beaconNode }}/signed/$slot/$key" &
          done
        done
  broken:
    image: localhost/box:1
    command: [sh, -c]
    args:
      - trap exit TERM; while sleep 1; do busybox wget -qO /dev/null http://127.0.0.1:9000/api/v1/eth2/publicKeys; done
