"""A real Kubernetes control plane: etcd, API server, controllers and scheduler, with one machine in each of three zones."""

import json
import os
import secrets
import ssl
import urllib.request

from .tools import directory, run, start, until

SERVER = "https://127.0.0.1:6443"
CONTROLLERS = "statefulset,deployment,replicaset,job,cronjob,disruption,garbagecollector,serviceaccount"
CONTROLLERS += ",persistentvolume-binder,pvc-protection"
# The kinds that the chart needs from operators. Their fields are not validated.
CUSTOM = {"cert-manager.io": ["Certificate", "Issuer"], "monitoring.coreos.com": ["ServiceMonitor", "PrometheusRule"]}


class ControlPlane:
    def __init__(self, test):
        self.home, self.token = directory(), secrets.token_hex()
        self.tls = ssl.create_default_context()
        self.tls.check_hostname, self.tls.verify_mode = False, ssl.CERT_NONE
        config = self.write_credentials()
        start(test, self.home / "etcd.log", "etcd", f"--data-dir={self.home}/etcd", "--unsafe-no-fsync")
        start(
            *[
                test,
                self.home / "apiserver.log",
                "kube-apiserver",
                "--etcd-servers=http://127.0.0.1:2379",
                f"--cert-dir={self.home}",
            ],
            *["--advertise-address=10.1.0.1", "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/16"],
            *[f"--token-auth-file={self.home}/tokens", "--service-account-issuer=tests"],
            *[f"--service-account-key-file={self.home}/key", f"--service-account-signing-key-file={self.home}/key"],
            *["--disable-admission-plugins=TaintNodesByCondition", "--feature-gates=PodTopologyLabelsAdmission=true"],
        )
        until("the API server is ready", lambda: self.send("GET", "/readyz") and self.get("/api/v1/namespaces/default"))
        alone = [f"--kubeconfig={config}", "--leader-elect=false", "--secure-port=0"]
        start(test, self.home / "scheduler.log", "kube-scheduler", *alone)
        controllers = [f"--controllers={CONTROLLERS}", "--pvclaimbinder-sync-period=1s"]
        start(test, self.home / "controllers.log", "kube-controller-manager", *alone, *controllers)
        for zone in "abc":
            labels = {"kubernetes.io/hostname": zone, "topology.kubernetes.io/zone": f"Zone-{zone}"}
            room = {"cpu": "64", "memory": "256Gi", "pods": "100"}
            self.create("/api/v1/nodes", {"metadata": {"name": zone, "labels": labels}, "status": {"capacity": room}})
        for group, kinds in CUSTOM.items():
            for kind in kinds:
                self.define(group, kind)

    def write_credentials(self):
        run("openssl", "genrsa", "-out", self.home / "key", "2048")
        (self.home / "tokens").write_text(f"{self.token},admin,admin,system:masters\n")
        config = {
            "clusters": [{"name": "it", "cluster": {"server": SERVER, "insecure-skip-tls-verify": True}}],
            "users": [{"name": "it", "user": {"token": self.token}}],
            "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
            "current-context": "it",
        }
        path = self.home / "kubeconfig"
        path.touch(0o600)
        path.write_text(json.dumps(config))
        os.environ.update(KUBECONFIG=str(path), KUBECACHEDIR=str(self.home), HELM_CACHE_HOME=str(self.home))
        return path

    def define(self, group, kind):
        plural, schema = f"{kind.lower()}s", {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
        spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": [version]}
        self.create(
            "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {"metadata": {"name": f"{plural}.{group}"}, "spec": spec}
        )

    def namespace(self, name):
        """Creates a namespace that admits only pods without privileges."""
        self.create(
            "/api/v1/namespaces", {"metadata": {"name": name, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}
        )
        until("its service account exists", lambda: self.get(f"/api/v1/namespaces/{name}/serviceaccounts/default"))

    def send(self, method, path, body=None):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": kind}
        request = urllib.request.Request(SERVER + path, body and json.dumps(body).encode(), headers, method=method)
        with urllib.request.urlopen(request, context=self.tls, timeout=30) as response:
            return response.read()

    def get(self, path):
        return json.loads(self.send("GET", path))

    def create(self, path, body):
        self.send("POST", path, body)
