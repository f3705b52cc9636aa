"""The volumes of a pod as directories, with the owners and modes that a kubelet gives them."""

import base64
import os


def provision(api, home):
    """Makes a volume for each claim that has none."""
    for claim in api.get("/api/v1/persistentvolumeclaims")["items"]:
        name = {key: claim["metadata"][key] for key in ["namespace", "name", "uid"]}
        path = home / name["uid"]
        if not path.exists():
            (path / "lost+found").mkdir(parents=True)
            wanted = claim["spec"]
            spec = {"claimRef": name, "accessModes": wanted["accessModes"], "capacity": wanted["resources"]["requests"]}
            api.create(
                "/api/v1/persistentvolumes", {"metadata": {"name": name["uid"]}, "spec": spec | {"hostPath": {"path": str(path)}}}
            )


def mount(api, home, pod, volume):
    """Creates or updates the directory of a volume, and returns it."""
    base, group = f"/api/v1/namespaces/{pod['metadata']['namespace']}", pod["spec"]["securityContext"]["fsGroup"]
    if claim := volume.get("persistentVolumeClaim"):
        path = home / api.get(f"{base}/persistentvolumeclaims/{claim['claimName']}")["spec"]["volumeName"]
        os.chown(path, -1, group)
        path.chmod(0o2775)
        return path
    (kind,) = volume.keys() - {"name"}
    path = home / pod["metadata"]["uid"] / volume["name"]
    if kind == "emptyDir":
        path.mkdir(parents=True, exist_ok=True)
        path.chmod(0o777)
        return path
    files = {}
    for source in volume[kind].get("sources", [volume]):
        files |= contents(api, base, source)
    if any(not (path / name).exists() or (path / name).read_bytes() != data for name, data in files.items()):
        publish(path, files, volume[kind]["defaultMode"], group)
    return path


def contents(api, base, source):
    if spec := source.get("secret"):
        data = api.get(f"{base}/secrets/{spec.get('secretName') or spec['name']}")["data"]
        data = {key: base64.b64decode(value) for key, value in data.items()}
    else:
        spec = source["configMap"]
        data = {key: value.encode() for key, value in api.get(f"{base}/configmaps/{spec['name']}")["data"].items()}
    return {item["path"]: data[item["key"]] for item in spec["items"]} if "items" in spec else data


def publish(path, files, mode, group):
    """Replaces all files at once, by turning one symbolic link."""
    version = path / f"..{os.urandom(4).hex()}"
    version.mkdir(parents=True)
    for name, data in files.items():
        (version / name).parent.mkdir(exist_ok=True)
        (version / name).write_bytes(data)
        os.chown(version / name, 0, group)
        (version / name).chmod(mode)
    (path / "..new").symlink_to(version.name)
    (path / "..new").rename(path / "..data")
    for name in {name.split("/")[0] for name in files}:
        if not (path / name).is_symlink():
            (path / name).symlink_to(f"..data/{name}")
