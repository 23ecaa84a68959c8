# Writes to RBD, CephFS and S3 until /tmp/stop exists, and then reads everything back. No request is repeated.
import base64, cephfs, email.utils, hmac, http.client, json, os, rados, rbd, sys, threading, time

def s3(method, path, body=None):
    date = email.utils.formatdate(usegmt=True)
    signature = hmac.digest(b"photos-secret", f"{method}\n\n\n{date}\n{path}".encode(), "sha1")
    connection = http.client.HTTPConnection(sys.argv[1], timeout=300)
    connection.request(method, path, body, {"Date": date, "Authorization": "AWS PHOTOS:" + base64.b64encode(signature).decode()})
    response = connection.getresponse()
    if response.status != 200:
        raise OSError(f"{response.status} {response.read()}")
    return response.read()

cluster = rados.Rados(conffile="", rados_id="writer")
cluster.connect()
image = rbd.Image(cluster.open_ioctx("fast"), "written")
fs = cephfs.LibCephFS(conffile="", auth_id="writer")
fs.mount()
s3("PUT", "/photos-1")

def write_block(i, data):
    image.write(data, i * len(data))
    image.flush()

def write_file(i, data):
    file = fs.open(f"/{i}", "w", 0o644)
    fs.write(file, data, 0)
    fs.fsync(file, 0)
    fs.close(file)

def read_file(i):
    file = fs.open(f"/{i}", "r")
    data = fs.read(file, 0, 4096)
    fs.close(file)
    return data

def content(i):
    return b"%4096d" % i

def run(result, write, read):
    written = []
    for i in range(1 << 18):
        if os.path.exists("/tmp/stop"):
            break
        started = time.monotonic()
        try:
            write(i, content(i))
            written.append(i)
        except Exception as error:
            result["errors"].append(f"{time.strftime('%T')} {error!r}")
        result["pause"] = max(result["pause"], time.monotonic() - started)
        time.sleep(0.5)
    result["lost"] = sum(read(i) != content(i) for i in written)
    result["verified"] = len(written)

clients = {
    "rbd": (write_block, lambda i: image.read(i * 4096, 4096)),
    "cephfs": (write_file, read_file),
    "s3": (lambda i, data: s3("PUT", f"/photos-1/{i}", data), lambda i: s3("GET", f"/photos-1/{i}")),
}
results = {name: {"errors": [], "pause": 0} for name in clients}
threads = [threading.Thread(target=run, args=(results[name], *clients[name])) for name in clients]
for thread in threads:
    thread.start()
open("/tmp/writing", "w").close()
for thread in threads:
    thread.join()
with open("/tmp/result.new", "w") as file:
    json.dump(results, file)
os.rename("/tmp/result.new", "/tmp/result")
