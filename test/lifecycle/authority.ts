/**
 * A certificate authority. A walk cannot wait for certificates to expire, so it revokes them.
 * @module
 */
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { appendFileSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const create = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";

export class Authority {
  private readonly folder: string;

  constructor(folder: string) {
    this.folder = folder;
    mkdirSync(folder);
    this.openssl(`${create} -keyout ca.key -out ca.pem -days 3650 -subj /CN=authority`);
    writeFileSync(this.path("ca.cnf"), "[ca]\ndefault_ca=own\n[own]\ndatabase=revoked\n[none]\n");
    this.revoke([]);
  }

  private openssl(line: string): void {
    execFileSync("openssl", line.split(" "), { cwd: this.folder, stdio: "pipe" });
  }

  path(file: string): string {
    return join(this.folder, file);
  }

  read(file: string): string {
    return readFileSync(this.path(file), "utf8");
  }

  serialOf(name: string): string {
    return new X509Certificate(this.read(`${name}.pem`)).serialNumber;
  }

  /** Creates or replaces NAME.pem and NAME.key. Outgoing connections come from 127.0.0.1. */
  issue(name: string, { host = "127.0.0.1", days = 730, subject = `/CN=${name}` } = {}): void {
    this.openssl(
      `${create} -CA ca.pem -CAkey ca.key -keyout new.key -out new.pem -days ${days} ` +
        `-subj ${subject} -addext basicConstraints=CA:FALSE ` +
        `-addext subjectAltName=IP:${host},IP:127.0.0.1`,
    );
    for (const kind of ["key", "pem"])
      renameSync(this.path(`new.${kind}`), this.path(`${name}.${kind}`));
  }

  /** Adds certificates to the revocation list in ca.crl. */
  revoke(serials: readonly string[]): void {
    const rows = serials.map((one) => `R\t491231000000Z\t200101000000Z\t${one}\tunknown\t/CN=x\n`);
    appendFileSync(this.path("revoked"), rows.join(""));
    const signer = "-config ca.cnf -cert ca.pem -keyfile ca.key -md sha256";
    this.openssl(`ca -gencrl ${signer} -crldays 30 -crlexts none -out new.pem`);
    this.openssl("crl -in new.pem -outform DER -out new.crl");
    renameSync(this.path("new.crl"), this.path("ca.crl"));
  }
}
