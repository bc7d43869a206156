# The order of the built-in lessons. Each name is that of a file in lessons/.
- title: {en: First steps, ja: はじめの一歩}
  lessons: [cluster, pods, replicasets, deployments]
- title: {en: Inside the control plane, ja: コントロールプレーンの仕組み}
  lessons: [be-the-scheduler, be-the-controller, outages, etcd, raft, scheduling]
- title: {en: Publish an application, ja: アプリケーションを公開する}
  lessons: [services, ingress, configmaps, scaling, application, notes-application]
- title: {en: Keep it running, ja: アプリケーションを運用する}
  lessons: [repair, probes, resources, volumes, batch, rbac, network-policies]
- title: {en: More for developers, ja: 開発者向けの応用}
  lessons: [sidecars, daemonsets, security-contexts, kustomize, crds]
- title: {en: Exam practice, ja: 試験対策}
  lessons: [ckad-practice]
