"""The part of the module bcrypt that Ceph's manager uses, by the system's libcrypt.

Ceph wants it for the passwords of the dashboard alone, but loads it with every module.
"""

import ctypes
import hmac

# PyDLL keeps the interpreter's lock: both functions answer in memory that the next call writes to.
_libcrypt = ctypes.PyDLL("libcrypt.so.1")
_libcrypt.crypt.argtypes = [ctypes.c_char_p, ctypes.c_char_p]
_libcrypt.crypt.restype = ctypes.c_char_p
_libcrypt.crypt_gensalt.argtypes = [ctypes.c_char_p, ctypes.c_ulong, ctypes.c_char_p, ctypes.c_int]
_libcrypt.crypt_gensalt.restype = ctypes.c_char_p


def gensalt(rounds=12, prefix=b"2b"):
    return _libcrypt.crypt_gensalt(b"$" + prefix + b"$", rounds, None, 0)


def hashpw(password, salt):
    hashed = _libcrypt.crypt(password, salt)
    if not hashed or hashed.startswith(b"*"):
        raise ValueError("the salt is not one of bcrypt")
    return hashed


def checkpw(password, hashed):
    return hmac.compare_digest(hashpw(password, hashed), hashed)
