/**
 * Issues certificates for mutual TLS (RFC 5280) from an authority whose key is derived from a
 * secret, so that every machine can recreate it. They never expire, because whoever can read a
 * certificate's key from memory can read the secret too, and a wrong clock must not stop etcd.
 * @module
 */
import {
  createECDH,
  createHash,
  createHmac,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  sign,
  X509Certificate,
} from "node:crypto";
import { isIP } from "node:net";
import { AsnConvert, OctetString } from "@peculiar/asn1-schema";
import * as x509 from "@peculiar/asn1-x509";
import { labels } from "../../base/labels.ts";
import type { Random } from "../../base/ports.ts";

/** PEM texts. */
export interface Credentials {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

interface Party {
  readonly name: x509.Name;
  readonly key: KeyObject;
}

const ecdsaWithSha256 = new x509.AlgorithmIdentifier({ algorithm: "1.2.840.10045.4.3.2" });
const commonName = "2.5.4.3";
/** RFC 5280, section 4.1.2.5: the second date means that there is no expiry. */
const always = { notBefore: new Date(0), notAfter: new Date("9999-12-31T23:59:59Z") };

/** @param scalar - 32 uniformly random bytes for a P-256 key, which are zeroed. */
function partyOf(name: string, scalar: Buffer): Party {
  // This keeps the number below the order of the curve.
  scalar[0] &= 0x7f;
  const curve = createECDH("prime256v1");
  curve.setPrivateKey(scalar);
  const point = curve.getPublicKey();
  const x = point.toString("base64url", 1, 33);
  const y = point.toString("base64url", 33);
  const jwk = { kty: "EC", crv: "P-256", x, y, d: scalar.toString("base64url") };
  scalar.fill(0);
  const value = new x509.AttributeValue({ utf8String: name });
  const attribute = new x509.AttributeTypeAndValue({ type: commonName, value });
  return {
    name: new x509.Name([new x509.RelativeDistinguishedName([attribute])]),
    key: createPrivateKey({ key: jwk, format: "jwk" }),
  };
}

function extension(extnID: string, value: object, critical = false): x509.Extension {
  const extnValue = new OctetString(AsnConvert.serialize(value));
  return new x509.Extension({ extnID, critical, extnValue });
}

const publicKeyOf = ({ key }: Party): Buffer =>
  createPublicKey(key).export({ type: "spki", format: "der" });

/** All authorities have the same name, so only these tell them apart. RFC 7093, section 2. */
function keyIdentifiers(subject: Party, issuer: Party): x509.Extension[] {
  const idOf = (party: Party) =>
    Uint8Array.from(createHash("sha256").update(publicKeyOf(party)).digest()).buffer;
  const keyIdentifier = new x509.KeyIdentifier(idOf(issuer));
  return [
    extension(x509.id_ce_subjectKeyIdentifier, new x509.SubjectKeyIdentifier(idOf(subject))),
    extension(
      x509.id_ce_authorityKeyIdentifier,
      new x509.AuthorityKeyIdentifier({ keyIdentifier }),
    ),
  ];
}

function certify(subject: Party, issuer: Party, random: Random, extensions: x509.Extension[]) {
  const tbsCertificate = new x509.TBSCertificate({
    version: x509.Version.v3,
    serialNumber: Uint8Array.of(1, ...random.public(15)).buffer,
    signature: ecdsaWithSha256,
    issuer: issuer.name,
    validity: new x509.Validity(always),
    subject: subject.name,
    subjectPublicKeyInfo: AsnConvert.parse(publicKeyOf(subject), x509.SubjectPublicKeyInfo),
    extensions: new x509.Extensions([...extensions, ...keyIdentifiers(subject, issuer)]),
  });
  const signature = sign("sha256", Buffer.from(AsnConvert.serialize(tbsCertificate)), issuer.key);
  const certificate = new x509.Certificate({
    tbsCertificate,
    signatureAlgorithm: ecdsaWithSha256,
    signatureValue: Uint8Array.from(signature).buffer,
  });
  return new X509Certificate(Buffer.from(AsnConvert.serialize(certificate))).toString();
}

function authorityOf(secret: Uint8Array): Party {
  const derived = createHmac("sha256", secret).update(labels.etcdAuthority).digest();
  return partyOf("Strongroom etcd authority", derived);
}

const certifyAuthority = (subject: Party, issuer: Party, random: Random): string =>
  certify(subject, issuer, random, [
    extension(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA: true }), true),
    extension(x509.id_ce_keyUsage, new x509.KeyUsage(x509.KeyUsageFlags.keyCertSign), true),
  ]);

/**
 * @returns the certificate of the former authority, and one in which it vouches for the next. The
 *   latter gives the former authority no access to those who trust only the next.
 */
export function crossCertify(former: Uint8Array, next: Uint8Array, random: Random) {
  const issuer = authorityOf(former);
  return {
    ca: certifyAuthority(issuer, issuer, random),
    cross: certifyAuthority(authorityOf(next), issuer, random),
  };
}

/**
 * Creates a key, and a certificate with which `host` can act as a server and as a client.
 * @param urisFor - Returns additional names for the certificate with this SubjectPublicKeyInfo.
 */
export function issueCredentials(
  secret: Uint8Array,
  host: string,
  random: Random,
  urisFor: (publicKey: Buffer) => string[] = () => [],
): Credentials {
  const authority = authorityOf(secret);
  const own = partyOf("Strongroom machine", random.secret(32, "certificate-key"));
  const names = [
    isIP(host) === 0 ? { dNSName: host } : { iPAddress: host },
    ...urisFor(publicKeyOf(own)).map((uri) => ({ uniformResourceIdentifier: uri })),
  ].map((name) => new x509.GeneralName(name));
  const uses = new x509.ExtendedKeyUsage([x509.id_kp_serverAuth, x509.id_kp_clientAuth]);
  return {
    ca: certifyAuthority(authority, authority, random),
    cert: certify(own, authority, random, [
      extension(x509.id_ce_extKeyUsage, uses),
      extension(x509.id_ce_subjectAltName, new x509.SubjectAlternativeName(names)),
    ]),
    key: own.key.export({ type: "pkcs8", format: "pem" }).toString(),
  };
}
