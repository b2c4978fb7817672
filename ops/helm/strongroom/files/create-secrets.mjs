/**
 * Creates the chart's generated Secrets unless they exist. It runs in a hook, on the Node.js of the
 * Strongroom image. The templates contain no random values, so every rendering is the same. See
 * docs/design/packaging.md#packages.
 *
 * SECRETS is a JSON list of `{ metadata, host }`. With `host`, the Secret gets a certificate for
 * that name; without it, a password.
 */
import { generateKeyPairSync, randomBytes, sign, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";

const dayMs = 86_400_000;

/** One DER value with less than 64 KiB of content (ITU-T X.690). */
function der(tag, ...parts) {
  const body = Buffer.concat(parts);
  const size = body.length;
  const long = size < 256 ? [0x81, size] : [0x82, size >> 8, size & 0xff];
  return Buffer.concat([Buffer.from([tag, ...(size < 128 ? [size] : long)]), body]);
}

const hex = (text) => Buffer.from(text, "hex");
const sequence = (...parts) => der(0x30, ...parts);
const oid = (text) => der(0x06, hex(text));
const yes = der(0x01, hex("ff"));
const ecdsaWithSha256 = sequence(oid("2a8648ce3d040302"));
const commonName = (name) =>
  sequence(der(0x31, sequence(oid("550403"), der(0x0c, Buffer.from(name)))));

/** RFC 5280, section 4.1.2.5: dates before 2050 have a year of two digits. */
function time(ms) {
  const text = new Date(ms).toISOString().replace(/[-:T]|\.\d+/g, "");
  return text < "2050" ? der(0x17, Buffer.from(text.slice(2))) : der(0x18, Buffer.from(text));
}

/** RFC 5280, section 4.2.1. */
const extensions = {
  isAuthority: () => sequence(oid("551d13"), yes, der(0x04, sequence(yes))),
  signsCertificates: () => sequence(oid("551d0f"), yes, der(0x04, der(0x03, hex("0204")))),
  isServerAndClient: () =>
    sequence(oid("551d25"), der(0x04, sequence(oid("2b06010505070301"), oid("2b06010505070302")))),
  dnsName: (host) => sequence(oid("551d11"), der(0x04, sequence(der(0x82, Buffer.from(host))))),
};

/** A PEM certificate that is valid for ten years (RFC 5280, section 4.1). */
function certify(subject, issuer, ...used) {
  const signed = sequence(
    der(0xa0, der(0x02, hex("02"))), // Version 3.
    der(0x02, hex("01"), randomBytes(15)), // A positive serial number.
    ecdsaWithSha256,
    commonName(issuer.name),
    sequence(time(Date.now() - dayMs), time(Date.now() + 3650 * dayMs)),
    commonName(subject.name),
    subject.publicKey.export({ type: "spki", format: "der" }),
    der(0xa3, sequence(...used)),
  );
  const signature = der(0x03, hex("00"), sign("sha256", signed, issuer.privateKey));
  return new X509Certificate(sequence(signed, ecdsaWithSha256, signature)).toString();
}

/** The members of etcd and the nodes share one certificate. The authority's key is discarded. */
function tlsData(host) {
  const party = (name) => ({ name, ...generateKeyPairSync("ec", { namedCurve: "P-256" }) });
  const ca = party("etcd-ca");
  const own = party("etcd");
  return {
    "ca.crt": certify(ca, ca, extensions.isAuthority(), extensions.signsCertificates()),
    "tls.crt": certify(own, ca, extensions.isServerAndClient(), extensions.dnsName(host)),
    "tls.key": own.privateKey.export({ type: "pkcs8", format: "pem" }),
  };
}

const { KUBERNETES_SERVICE_HOST: address, KUBERNETES_SERVICE_PORT: port } = process.env;
const api = `https://${address.includes(":") ? `[${address}]` : address}:${port}/api/v1`;
const token = readFileSync(process.env.TOKEN_FILE, "utf8").trim();

for (const { metadata, host } of JSON.parse(process.env.SECRETS)) {
  const content =
    host === undefined
      ? { stringData: { password: randomBytes(16).toString("hex") } }
      : { stringData: tlsData(host), type: "kubernetes.io/tls" };
  const response = await fetch(`${api}/namespaces/${metadata.namespace}/secrets`, {
    method: "POST",
    headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
    body: JSON.stringify({ apiVersion: "v1", kind: "Secret", metadata, ...content }),
    signal: AbortSignal.timeout(30_000),
  });
  // The response is never printed, because it may contain the Secret.
  await response.body?.cancel();
  if (!response.ok && response.status !== 409)
    throw new Error(
      `Kubernetes refused to create the Secret ${metadata.name} (status ${response.status}). ` +
        "No node was changed. Create it yourself, and set auth.existingSecret or etcd.tlsSecret.",
    );
  console.log(`Secret ${metadata.name}: ${response.ok ? "created" : "kept"}`);
}
