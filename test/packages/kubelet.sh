# Starts a Kubernetes of one machine, with the images and local volumes.
. "$ROOT/test/packages/engine.sh"
# The first process of each pod.
mkdir pause
cp /usr/bin/catatonit pause/
tar -c -C pause . |
  podman import --quiet --change 'ENTRYPOINT ["/catatonit", "-P"]' - localhost/pause:1 >/dev/null
podman save --quiet --output pause.tar localhost/pause:1

# The kubelet writes to fixed folders, and would change settings of the machine's kernel.
for place in /var/log /usr/libexec /opt; do
  mkdir -p "own$place" && mount --bind "own$place" $place
done
for place in /proc/sys/{vm,kernel}; do mount -o bind,ro "$place" "$place"; done
for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do
  file=$(mktemp -p .)
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done
ip=10.200.0.1
hostname machine
ip link add own type bridge
ip address add $ip/24 dev own
ip link set own up
ip route add default dev own

openssl genrsa -out accounts.key 2048 2>/dev/null
echo token,admin,1,system:masters >tokens
export KUBECONFIG=$PWD/kubeconfig HOME=$PWD
{
  kubectl config set-cluster test --server=https://127.0.0.1:6443 --insecure-skip-tls-verify
  kubectl config set-credentials admin --token=token
  kubectl config set-context test --cluster=test --user=admin
  kubectl config use-context test
} >/dev/null
mkdir cni
cat >cni/pods.conflist <<END
{ "cniVersion": "1.0.0", "name": "pods", "plugins": [{
  "type": "bridge", "bridge": "pods", "isGateway": true, "hairpinMode": true,
  "ipam": { "type": "host-local", "subnet": "10.201.0.0/24", "routes": [{ "dst": "0.0.0.0/0" }] }
}] }
END
cat >containerd.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni" }
END
cat >kubelet.yaml <<END
---
{ kind: KubeletConfiguration, apiVersion: kubelet.config.k8s.io/v1beta1,
  failSwapOn: false, failCgroupV1: false, cgroupDriver: cgroupfs, oomScoreAdj: 0,
  resolvConf: "", clusterDNS: [$ip], clusterDomain: cluster.local, maxOpenFiles: $(ulimit -Hn),
  imageGCHighThresholdPercent: 100, evictionHard: { nodefs.available: 0%, imagefs.available: 0% },
  authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
  authorization: { mode: AlwaysAllow } }
END
cat >Corefile <<END
.:53 {
  bind $ip
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG test
  }
}
END

daemon() { "$@" >"${1##*/}.log" 2>&1 & }
daemon "$ROOT/.etcd/etcd" --data-dir etcd --unsafe-no-fsync
daemon containerd -c containerd.toml
daemon kube-apiserver --etcd-servers=http://127.0.0.1:2379 --cert-dir=certs \
  --advertise-address=$ip --token-auth-file=tokens --authorization-mode=RBAC \
  --service-cluster-ip-range=10.202.0.0/24 --kubelet-preferred-address-types=InternalIP \
  --service-account-{key,signing-key}-file=accounts.key --service-account-issuer=https://test
soon kubectl get --raw /readyz
for image in pause.tar "$FILES"/*-x64.oci.tar; do
  ctr -n k8s.io images import "$image" >/dev/null
done
daemon kube-controller-manager --kubeconfig=kubeconfig --leader-elect=false \
  --service-account-private-key-file=accounts.key --root-ca-file=certs/apiserver.crt
daemon kube-scheduler --kubeconfig=kubeconfig --leader-elect=false
daemon kubelet --kubeconfig=kubeconfig --config=kubelet.yaml --node-ip=$ip
daemon kube-proxy --kubeconfig=kubeconfig --conntrack-max-per-core=0 --oom-score-adj=0
daemon coredns -conf Corefile
soon prints ' Ready' kubectl get nodes

for n in $(seq 40); do
  mkdir -p "volumes/$n"
  kubectl create -f - >/dev/null <<END
---
{ apiVersion: v1, kind: PersistentVolume, metadata: { name: volume-$n }, spec: {
  capacity: { storage: 16Gi }, accessModes: [ReadWriteOnce], local: { path: $PWD/volumes/$n },
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [
    { key: kubernetes.io/hostname, operator: Exists }] }] } } } }
END
done
