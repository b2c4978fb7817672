/**
 * The labels that separate the uses of keys and hashes (RFC 5869, section 3.2). Hazard: if two uses
 * of one key could have the same input, a result of one would be valid for the other. The bytes are
 * part of the stored formats, and must never change.
 * @module
 */

/** A label that ends with a slash is completed by a constant of the module that uses it. */
export const labels = {
  /** Followed by `storage`, `log`, or `mac/` and a kind, in the `info` of HKDF. */
  subkey: "strongroom/1/",
  outerLayer: "strongroom/1/outer",
  controlEntry: "strongroom/1/control\0",
  keyringFile: "strongroom/1/sidecar\0",
  keyringDocument: "strongroom/1/document\0",
  livenessRecord: "strongroom/1/life\0",
  keyProof: "strongroom/1/proof\0",
  requestId: "strongroom/1/request\0",
  requestStep: "strongroom/1/step\0",
  snapshot: "strongroom/1/snapshot\0",
  backupRecord: "strongroom/1/backup\0",
  exportCopy: "strongroom/1/export\0",
  scratchFile: "strongroom/1/scratch/",
  peerLink: "strongroom/1/peer/",
  etcdAuthority: "strongroom/1/member/authority",
  etcdAuthorityId: "strongroom/1/member/id",
  memberFile: "strongroom/1/member/file\0",
  vacancy: "strongroom/1/member/vacancy/",
  succession: "strongroom/1/member/",
  auditLine: "strongroom-audit-1\n",
  azureWrap: "strongroom azure rsa wrap 1\0",
} as const;
