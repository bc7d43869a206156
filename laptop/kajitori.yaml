# A Lima template for macOS: Debian 13 with a Kajitori cluster. See docs/tutorials/laptop.md.
# Lima forwards the guest's loopback ports by default, so the cluster's ports need no rules here.
minimumLimaVersion: 2.0.0
base: template:_images/debian-13

# Unlike reverse-sshfs, virtiofs is mounted before the provisioning script runs. Both mounts are read-only.
mountType: virtiofs
mounts:
  - location: "~"
  - location: ~/kajitori
    mountPoint: /mnt/kajitori

# On Apple silicon, Rosetta runs images that exist only for amd64. On an Intel Mac, Lima skips it with a warning.
vmOpts:
  vz:
    rosetta:
      enabled: true
      binfmt: true

# Each node starts its own containerd.
containerd:
  system: false
  user: false

# Lima runs this at each start, which installs the clone's commit if it has changed.
provision:
  - mode: system
    script: |
      #!/bin/sh
      exec /mnt/kajitori/laptop/provision.sh --user "{{.User}}"

probes:
  - description: the cluster to be ready
    script: |
      #!/bin/sh
      systemctl is-active kajitori-laptop.service && kajitori status
    hint: Run "limactl shell kajitori sudo tail -n 60 /var/log/cloud-init-output.log" to see the reason.

copyToHost:
  - guest: "{{.Home}}/.kube/config"
    host: "{{.Dir}}/copied-from-guest/kubeconfig.yaml"
    deleteOnStop: true

message: |
  Open a shell that has kajitori and kubectl:
    limactl shell {{.Name}}
  Or use the kubectl and Helm of this Mac:
    export KUBECONFIG="{{.Dir}}/copied-from-guest/kubeconfig.yaml"
