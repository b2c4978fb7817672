/**
 * A machine's certificates and key, which both children read from shared memory for each
 * connection. Only the trusted authorities of etcd stay as they were when it started.
 * @module
 */
import { closeSync } from "node:fs";
import type { Random } from "../../base/ports.ts";
import type { Credentials } from "../../platform/crypto/x509.ts";
import { memoryDescriptor, overwriteText } from "../../platform/disk/memory-descriptor.ts";

export class TlsFiles {
  /** A child must get these as numbers 3 and 4. */
  readonly descriptors: number[] = [];
  current: Credentials = { ca: "", cert: "", key: "" };

  /** @throws MACHINE_UNSUPPORTED. */
  open(random: Random): void {
    // With this much space, a later write cannot fail because shared memory is full.
    const blank = "\n".repeat(16_384);
    while (this.descriptors.length < 2) this.descriptors.push(memoryDescriptor(blank, random));
  }

  use(tls: Credentials): void {
    overwriteText(this.descriptors[0], tls.ca);
    overwriteText(this.descriptors[1], tls.cert + tls.key);
    this.current = tls;
  }

  close(): void {
    for (const descriptor of this.descriptors.splice(0)) closeSync(descriptor);
  }
}
