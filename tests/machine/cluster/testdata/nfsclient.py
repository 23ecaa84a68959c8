"""A minimal client of NFS 4.1 (RFC 8881), for requests whose order or form the test guest's kernel does not allow.

nfsclient.py HOST SHARE delegation
    Requests a directory delegation, as Linux 6.19 does, and prints the status.
nfsclient.py HOST SHARE write FILE STOP
    Appends unstable blocks to an existing file until a write fails or the file STOP exists. Once STOP exists, it sends one COMMIT, and
    prints how many bytes the server has thereby confirmed.
"""
import os, socket, struct, sys, time

COMMIT, GETATTR, LOOKUP, PUTROOTFH, WRITE, EXCHANGE_ID, CREATE_SESSION, GET_DIR_DELEGATION, SEQUENCE = 5, 9, 15, 24, 38, 42, 43, 46, 53
DESTROY_SESSION, DESTROY_CLIENTID, RECLAIM_COMPLETE = 44, 57, 58
BLOCK = b"x" * 4096


def words(*numbers):
    return struct.pack(">%dI" % len(numbers), *numbers)


def opaque(data):
    return words(len(data)) + data + b"\0" * (-len(data) % 4)


class Session:
    def __init__(self, host):
        self.socket = socket.create_connection((host, 2049), source_address=("", 600 + os.getpid() % 400))
        self.replies, self.sequence = self.socket.makefile("rb"), 0
        status, reply = self.send(words(EXCHANGE_ID) + os.urandom(8) + opaque(b"test") + words(0, 0, 0))
        assert status == 0, status
        self.client = reply[:8]
        channel = words(0, 1 << 20, 1 << 20, 8192, 16, 8, 0)
        status, reply = self.send(words(CREATE_SESSION) + reply[:12] + words(0) + channel + channel + words(0x40000000, 1, 0))
        assert status == 0, status
        self.id = reply[:16]
        self.sequence += 1
        self.send(words(SEQUENCE) + self.id + words(self.sequence, 0, 0, 0), words(RECLAIM_COMPLETE, 0))

    def close(self):
        """Without this, the next server would wait for this client."""
        self.send(words(DESTROY_SESSION) + self.id)
        self.send(words(DESTROY_CLIENTID) + self.client)

    def send(self, *operations):
        """Returns the status, and the results after the first operation's status."""
        root = words(1) + opaque(words(0) + opaque(b"test") + words(0, 0, 0))
        call = words(1, 0, 2, 100003, 4, 1) + root + words(0, 0) + opaque(b"") + words(1, len(operations)) + b"".join(operations)
        self.socket.sendall(words(len(call) | 1 << 31) + call)
        reply = self.replies.read(struct.unpack(">I", self.replies.read(4))[0] & ~(1 << 31))[24:]
        return struct.unpack(">I", reply[:4])[0], reply[20:]

    def on(self, path, *operations):
        self.sequence += 1
        lookups = [words(LOOKUP) + opaque(name.encode()) for name in path]
        return self.send(words(SEQUENCE) + self.id + words(self.sequence, 0, 0, 0), words(PUTROOTFH), *lookups, *operations)


def write(session, path, stop):
    size, verifier = 0, None
    while not os.path.exists(stop):
        status, reply = session.on(path, words(WRITE) + bytes(16) + struct.pack(">Q", size) + words(0) + opaque(BLOCK))
        if status != 0:
            break
        size, verifier = size + len(BLOCK), reply[-8:]
        print("written", size, flush=True)
        time.sleep(0.02)
    print("stopped", flush=True)
    while not os.path.exists(stop):
        time.sleep(0.02)
    status, reply = session.on(path, words(COMMIT) + bytes(12))
    return size if status == 0 and reply[-8:] == verifier else 0


session, share = Session(sys.argv[1]), sys.argv[2]
if sys.argv[3] == "delegation":
    print(session.on([share], words(GET_DIR_DELEGATION, 0, 1, 0) + words(0, 0, 0) * 2 + words(1, 0) * 2, words(GETATTR, 1, 0x1A))[0])
    session.close()
else:
    try:
        print("confirmed", write(session, [share, sys.argv[4]], sys.argv[5]))
        session.close()
    except (ConnectionError, struct.error):  # the server was restarted
        print("stopped\nconfirmed 0")
