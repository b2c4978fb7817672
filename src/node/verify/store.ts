/**
 * Decrypts every record of the store, including obsolete ones, and checks the manifest, the
 * headers, the chain of commits and the hints.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { controlTables } from "../../control/records.ts";
import { rowValue } from "../../control/row-text.ts";
import { readControl } from "../../formats/codec/record.ts";
import {
  hintPath,
  manifestPath,
  segmentPath,
} from "../../storage/store/segments/format/file-names.ts";
import { toDecodedHint } from "../../storage/store/segments/format/hint.ts";
import { type ManifestSegment, readState } from "../../storage/store/segments/format/manifest.ts";
import {
  type Recovered,
  type RecoveryInput,
  recover,
} from "../../storage/store/segments/recovery/recover.ts";
import {
  type ClosedSegment,
  readHint,
  readSegmentHeader,
} from "../../storage/store/segments/recovery/segment-files.ts";
import { verifySegment } from "../../storage/store/segments/recovery/verify.ts";
import { runSteps, type ScanResult } from "../../storage/store/segments/worker/segment-scan.ts";
import type { Findings } from "./findings.ts";

interface VerifiedStore {
  /** Registered incarnations in the store, which are needed to decrypt the log. */
  readonly incarnations: readonly IncarnationRow[];
  /** The recovered state, or null if startup would fail. */
  readonly recovered: Recovered | null;
}

/** Key and value of the control record of an incarnation. */
export interface IncarnationRow {
  readonly key: Buffer;
  readonly value: Buffer;
}

class StoreCheck implements VerifiedStore {
  readonly incarnations: IncarnationRow[] = [];
  recovered: Recovered | null = null;
  private readonly input: RecoveryInput;
  private readonly findings: Findings;

  constructor(input: RecoveryInput, findings: Findings) {
    this.input = input;
    this.findings = findings;
  }

  run(): VerifiedStore {
    const { findings, input } = this;
    const { disk, directory, primitives, keys, place } = input;
    const path = manifestPath(directory);
    const state = findings.attempt(path, () => readState(primitives, keys, disk, directory, place));
    for (const listed of state?.state.segments ?? []) {
      const segment = segmentPath(directory, listed.number);
      findings.attempt(segment, () => this.segment(listed, segment));
    }
    if (findings.corruption.length === 0)
      this.recovered = findings.attempt(directory, () => recover(input)) ?? null;
    return this;
  }

  private segment(listed: ManifestSegment, path: string): void {
    const { findings, input } = this;
    if (input.disk.status(path) === null) throw new StrongroomError("STORE_FILE_MISSING", path);
    const { header } = readSegmentHeader(input, listed.number, path);
    findings.count("store segments");
    const { length, lastMac } = listed;
    const closed = listed.closed ? { length, lastMac } : null;
    // Report a record that cannot be decrypted, and continue.
    const visitor = {
      record: () => findings.count(header.keyId === 0 ? "plaintext records" : "records"),
      failed(offset: number, error: unknown): void {
        findings.count("records");
        findings.add(path, offset, error);
      },
    };
    this.controls(runSteps(verifySegment(input, header, path, closed, visitor)));
    if (closed !== null) this.hint({ header, path, length, lastMac });
  }

  private controls(found: ScanResult): void {
    for (const { body, length } of toDecodedHint(found.entries).controls) {
      const row = readControl(body, 0, length);
      this.findings.count("control records");
      if (row.table === controlTables.incarnations && !row.deleted)
        this.incarnations.push({
          key: Buffer.from(row.key),
          value: rowValue(Buffer.from(row.value)),
        });
    }
    this.findings.count("commits", found.commits);
  }

  /**
   * A wrong hint is only counted. It is not corruption, because startup then reads the segment
   * itself.
   */
  private hint(segment: ClosedSegment): void {
    const { disk, directory } = this.input;
    if (readHint(this.input, segment) !== null) this.findings.count("hints");
    else if (disk.status(hintPath(directory, segment.header.number)) === null)
      this.findings.count("hints missing (no corruption)");
    else this.findings.count("hints not usable (no corruption)");
  }
}

export function verifyStore(input: RecoveryInput, findings: Findings): VerifiedStore {
  return new StoreCheck(input, findings).run();
}
