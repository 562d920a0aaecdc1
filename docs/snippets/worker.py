import os, time, urllib.request

sidecar = os.environ.get("PODLEASE_URL")  # without podlease, this Pod is never active
ask = urllib.request.build_opener(urllib.request.ProxyHandler({})).open  # never through a proxy

def active():
    try:
        return bool(sidecar) and ask(sidecar + "/leader", timeout=1).status == 200
    except Exception:  # 503, or no reply in time
        return False

while True:
    if active():
        print("one short step of the work", flush=True)
    time.sleep(0.1)
