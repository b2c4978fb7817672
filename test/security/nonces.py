"""Derives nonces as docs/formats/envelope.md describes, without any code from the product.

  python3 nonces.py    prints src/crypto/vectors/derived-nonces.json
"""
import hmac
import json
import struct

from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF


def sealing_keys(ikm, salt, info):
    return HKDF(algorithm=SHA256(), length=96, salt=salt, info=info).derive(ikm)


def digest_of(keys, aad_prefix, batch):
    """A batch is a list of (AAD, counter block, plaintext)."""
    encoded = [struct.pack(">II", len(aad), len(text)) + aad + counter + text for aad, counter, text in batch]
    return AESGCM(keys[32:64]).encrypt(batch[0][1], b"", aad_prefix + b"".join(encoded))


def nonces_of(keys, aad_prefix, batch):
    derived = hmac.digest(keys[64:], batch[0][1] + digest_of(keys, aad_prefix, batch), "sha256")
    return [derived[:8] + counter[8:] for _, counter, _ in batch]


def vector(name, info, aad_prefix, batch):
    ikm, salt = bytes(range(32)), bytes(range(32, 64))
    keys = sealing_keys(ikm, salt, info)
    messages = [
        {"aad": aad, "counter": counter, "text": text, "nonce": nonce, "sealed": AESGCM(keys[:32]).encrypt(nonce, text, aad_prefix + aad)}
        for (aad, counter, text), nonce in zip(batch, nonces_of(keys, aad_prefix, batch))
    ]
    inputs = {"name": name, "ikm": ikm, "salt": salt, "info": info, "aad_prefix": aad_prefix}
    return {**inputs, "keys": keys, "digest": digest_of(keys, aad_prefix, batch), "messages": messages}


def vectors():
    writer, place = struct.pack(">IHHH", 7, 0, 0xABCD, 3), bytes(range(16)) + bytes(2)
    log = (b"strongroom/1/log" + writer, b"L" + place)
    backup = b"strongroom/1/backup\0"

    def message(aad_length, count, text):
        return bytes(range(aad_length)), struct.pack(">HHQ", 0xABCD, 3, count), text

    records = [message(56, 5, b"first"), message(56, 6, b""), message(56, 7, bytes(range(100)))]
    return [
        vector("a log entry", *log, [message(59, 1, b"hello")]),
        vector("the same counter in a resumed copy", *log, [message(59, 1, b"hellp")]),
        vector("the last write count, and no text", *log, [message(59, 2**31, b"")]),
        vector("three stored records", b"strongroom/1/storage" + writer, b"S" + place, records),
        vector("a backup record", backup, backup, [(bytes(range(119)), bytes(12), b"hello")]),
    ]


if __name__ == "__main__":
    print(json.dumps({"source": "test/security/nonces.py", "vectors": vectors()}, indent=2, default=bytes.hex))
