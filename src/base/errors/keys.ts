/**
 * Error codes for data keys and KEKs.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const keyErrors = {
  KEY_OPERATION_UNAVAILABLE: {
    retryable: false,
    what: "the node cannot change its keys in its current state",
    kept: "nothing was changed",
    todo: "fix the problem described in the message, then try again",
  },
  KEY_OPERATION_TIMEOUT: {
    retryable: true,
    what: "the key change timed out",
    kept: "the change is applied at most once, and it does not block other requests",
    todo: "repeat the command with the same request id to find out the result",
  },
  KEY_REQUEST_INVALID: {
    retryable: false,
    what: "the request id must be 32 hexadecimal digits and not all zero",
    kept: "nothing was changed",
    todo: "use 16 new random bytes, in hexadecimal, for each new request",
  },
  KEY_IN_USE: {
    retryable: true,
    what: "some data is still encrypted under the key",
    kept: "the key was kept, and all data stays readable",
    todo: "rewrite the data (`strongroom keys rewrite ID --wait`), then try again",
  },
  KEY_NODE_DOWN: {
    retryable: true,
    what: "a node of the cluster is not running, and its data may still need the key",
    kept: "the key was kept, and all data stays readable",
    todo:
      "start the node; if it will not return, make sure that its machine is off, and run " +
      "`strongroom cluster remove NODE`",
  },
  KEK_REMOVAL_INCOMPLETE: {
    retryable: true,
    what: "the KEK was removed from the keyring, but a node has not confirmed the change",
    kept: "all data is safe, but that node's files may still depend on the KEK",
    todo:
      "keep the KEK, and repeat the command once that node is ready; if it will not return, run " +
      "`strongroom cluster remove NODE` first",
  },
  KEY_LAST_WRAP: {
    retryable: false,
    what: "without this KEK, the node would be unable to unwrap one of its keys",
    kept: "no wrapped key was removed",
    todo: "add another working KEK, then remove this one",
  },
  KEK_NOT_IN_USE: {
    retryable: false,
    what: "no key is wrapped by a KEK with this id",
    kept: "nothing was changed",
    todo: "use an id listed by `strongroom keys status`",
  },
  KEY_SKIP_REFUSED: {
    retryable: false,
    what: "the entry cannot be skipped",
    kept: "the applied index was not advanced",
    todo:
      "pass the index of the entry at which the node stopped; `strongroom keys " +
      "status` shows it",
  },
  KEY_POLICY_INVALID: {
    retryable: false,
    what: "the rotation policy is not valid",
    kept: "nothing was changed",
    todo:
      "use limits such as `30d`, `100gb` or `1000000writes`, each with an optional prefix " +
      "`storage:` or `log:`",
  },
  KEY_PROOF_INVALID: {
    retryable: false,
    what: "the proof was not signed by a node of this cluster, or was modified",
    kept: "nothing was changed",
    todo: "create a new proof on the node: `strongroom keys proof ID --json`",
  },
  CRYPTO_ENVELOPE_SHORT: {
    retryable: false,
    what: "encrypted data is shorter than its header and authentication tag",
    kept: "nothing was decrypted or changed",
    todo: "run `strongroom verify` and restore the corrupted file from a backup",
  },
  CRYPTO_ENVELOPE_VERSION: {
    retryable: false,
    what: "encrypted data has an unknown version or unknown flags",
    kept: "nothing was decrypted or changed",
    todo: "use the Strongroom version that wrote the data, or run `strongroom verify`",
  },
  CRYPTO_KEY_UNKNOWN: {
    retryable: true,
    what: "this node does not have the key needed to decrypt the data",
    kept: "nothing was decrypted or changed",
    todo: "wait until the node has applied the whole log, or restore the wrapped copies of the key",
  },
  CRYPTO_TAG_MISMATCH: {
    retryable: false,
    what: "authentication of encrypted data failed: it was corrupted, moved or forged",
    kept: "the corrupted bytes were not changed, and nothing was returned",
    todo: "run `strongroom verify` and restore the corrupted file from a backup",
  },
  CRYPTO_RANDOM_UNAVAILABLE: {
    retryable: false,
    what: "the kernel's random number generator cannot be read",
    kept: "no key or salt was generated without it",
    todo: "make /dev/urandom readable for this process, also inside a chroot or container",
  },
  CRYPTO_NONCES_EXHAUSTED: {
    retryable: false,
    what: "a subkey has reached its maximum number of writes",
    kept: "no nonce was reused",
    todo: "rotate the key or restart the node; either creates a new subkey",
  },
  CRYPTO_KEY_ID_INVALID: {
    retryable: false,
    what: "a key has the id 0, which is reserved for unencrypted data",
    kept: "the key was not used",
    todo: "run `strongroom verify` and restore the corrupted keyring from a backup",
  },
  CRYPTO_KEY_CONFLICT: {
    retryable: false,
    what: "two different keys have the same id",
    kept: "the first key stays in use, and the second was rejected",
    todo: "find out which copy of the keyring is correct, and restore it from a backup",
  },
  CRYPTO_KEY_PURPOSE: {
    retryable: false,
    what: "a key was used for something other than its purpose",
    kept: "nothing was encrypted or decrypted",
    todo: "run `strongroom verify` and restore the corrupted file from a backup",
  },
  KEK_NEEDED: {
    retryable: false,
    what:
      "a KEK that wraps the active key is unavailable, so it would be unable to open " +
      "the new key",
    kept: "no new key was created, and the active key stays in use",
    todo:
      "make the KEK available again (`strongroom keys status` shows why it fails), or rotate " +
      "with `strongroom keys rotate PURPOSE --without ID`: that KEK then cannot open new data",
  },
  KEK_NOT_ALLOWED: {
    retryable: false,
    what: "this KEK is not in the node's configuration",
    kept: "no key was sent to this KEK or wrapped by it",
    todo:
      "add the line `kek SPEC` to the node's configuration file, send SIGHUP to the node, and " +
      "try again; a node without a configuration file must be restarted with --kek SPEC",
  },
  KEK_SPEC_INVALID: {
    retryable: false,
    what: "a --kek value is not valid",
    kept: "no key was read, and the data directory was not changed",
    todo: "use one of the forms in docs/operations/keks.md, and list each KEK only once",
  },
  KEK_MISSING: {
    retryable: false,
    what: "the KEK's key file or environment variable does not exist",
    kept: "the data directory was not changed, and no new key was created",
    todo:
      "check the name, and write $HOME instead of ~ in a path; otherwise restore the key file or " +
      "variable from your copy: without it the data cannot be read",
  },
  KEK_PERMISSIONS: {
    retryable: false,
    what: "other users can access the KEK file, or it is not a regular file",
    kept: "the key was not used, and the data directory was not changed",
    todo:
      "make it a regular file owned by root or the node's user, with mode 600 (or 640 if the " +
      "node is in the file's group)",
  },
  KEK_REPLACED: {
    retryable: false,
    what: "the KEK file no longer contains the key that the node is using",
    kept: "the node is still serving, and its data keys are still in memory",
    todo:
      "before the node stops, restore the original key file, or add the new key: send SIGHUP to " +
      "every node, and run `strongroom keys rewrap --add file:PATH`",
  },
  KEK_REVOKED: {
    retryable: false,
    what: "no KEK could unwrap the data keys within --lock-without-kek, so the database is locked",
    kept: "all acknowledged writes are on disk",
    todo: "start the node again; it will wait until one of its KEKs works, then resume serving",
  },
  KEK_SIZE: {
    retryable: false,
    what: "the KEK is not exactly 32 bytes long",
    kept: "the key was not used, and the data directory was not changed",
    todo: "restore the key from your copy, or create one for new data with `strongroom keygen`",
  },
  KEK_WRONG: {
    retryable: false,
    what:
      "the KEK cannot unwrap this key: it is the wrong KEK, or the wrapped key was corrupted or " +
      "moved",
    kept: "nothing was decrypted or changed",
    todo: "start with the KEK that encrypted the data",
  },
  KEK_UNAVAILABLE: {
    retryable: true,
    what: "the KEK cannot be reached or read at the moment",
    kept: "nothing was decrypted or changed",
    todo:
      "check the device or service that holds the KEK; " +
      "if it is permanently gone, keep the nodes running, and replace it with `keys rewrap`",
  },
  KEK_DRIVER_MISSING: {
    retryable: false,
    what: "the package or library for this kind of KEK is not installed or is too old",
    kept: "no key was requested, and the data directory was not changed",
    todo: "install the package or library named in the message, or use another KEK",
  },
  KEK_CREDENTIALS: {
    retryable: false,
    what: "the credentials for the KMS are missing or not valid",
    kept: "nothing was decrypted or changed",
    todo: "set the credentials for this kind of KEK as described in docs/operations/keks.md",
  },
  KEK_DENIED: {
    retryable: false,
    what: "the KMS does not allow these credentials to use the KEK",
    kept: "nothing was decrypted or changed",
    todo:
      "renew the credentials, or grant them permission to encrypt, decrypt and " +
      "describe this key",
  },
  KEK_NOT_FOUND: {
    retryable: false,
    what: "the KMS has no key with this name",
    kept: "nothing was decrypted or changed, and no new key was created",
    todo: "correct the name, or restore the key in the KMS from its backup",
  },
  KEK_DISABLED: {
    retryable: false,
    what: "the KEK, or the version of it that wrapped the key, is disabled in the KMS",
    kept: "nothing was decrypted or changed",
    todo: "enable the KEK or that version, or use another KEK that wraps the data keys",
  },
  KEK_UNSUITABLE: {
    retryable: false,
    what: "this type of key does not support encryption with associated data",
    kept: "the key was not used, and nothing was changed",
    todo: "create and use a key of the type specified in docs/operations/keks.md",
  },
  KEK_TOKEN_EXPIRING: {
    retryable: false,
    what: "the Vault token is about to expire and cannot be renewed any further",
    kept: "the node keeps running, but once the token has expired, this KEK cannot start it again",
    todo: "replace it with a periodic token, or use the AppRole, Kubernetes or JWT login",
  },
  KEK_UNTRUSTED: {
    retryable: false,
    what: "the KMS's TLS certificate cannot be verified",
    kept: "no credentials were sent, and nothing was decrypted or changed",
    todo:
      "add the KMS's authority to the system's certificate store, or set the KEK's `ca` " +
      "parameter or AWS_CA_BUNDLE; otherwise correct its certificate",
  },
  KEK_REFUSED: {
    retryable: false,
    what: "the KMS refused the request or sent an invalid response",
    kept: "nothing was decrypted or changed",
    todo: "check the error message from the KMS and its logs",
  },
} as const satisfies Record<string, ErrorRow>;
