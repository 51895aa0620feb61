#!/bin/sh
# Issues a key and a certificate for each pod of a Helm release, with the CA in ./ca.
# Running it again keeps the keys and renews the certificates.
set -eu

case $#:${2:-} in
2:*[!0-9]* | 2: | [!2]*)
    echo 'usage: certificates.sh RELEASE REPLICAS' >&2
    exit 2
    ;;
esac
release=$1
replicas=$2

umask 077
index=0
while [ "$index" -lt "$replicas" ]; do
    pod=$release-$index
    numax ca issue --data "$release/nodes/$pod"
    identity=$release/nodes/$pod/identity
    mkdir -p "$release/certificates" "$release/keys"
    cp "$identity/ca.pem" "$release/certificates/ca.crt"
    cp "$identity/cert.pem" "$release/certificates/$pod.crt"
    cp "$identity/key.pem" "$release/keys/$pod.key"
    index=$((index + 1))
done
