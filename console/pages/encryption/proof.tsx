/**
 * Saves the proof of a key, and shows it as `strongroom keys proof` does.
 * @module
 */
import type { Proof } from "../../../src/proto/strongroom/admin/v1/admin_pb.ts";
import { type Plain, toPlain } from "../../../src/servers/admin/convert.ts";
import { verdictOf } from "../../../src/servers/admin/proof-verdict.ts";
import { admin, inGroup } from "../../api/client.ts";
import { sentence } from "../../api/problem.ts";
import { Clipped } from "../../ui/clipped.tsx";
import { Button, download } from "../../ui/controls.tsx";
import type { Outcome } from "../../ui/dialog.tsx";
import { bytes, count, plural, time } from "../../ui/format.ts";
import { Banner, Prose, type Tone } from "../../ui/layout.tsx";

export type SavedProof = Plain<Proof>;

export async function saveProof(group: number | null, keyId: number): Promise<SavedProof> {
  const { proof } = toPlain(await admin.getProof({ keyId }, inGroup(group)));
  if (proof === undefined) throw new Error("The node has returned no proof");
  download(`proof-key-${keyId}.json`, `${JSON.stringify(proof, null, 2)}\n`);
  return proof;
}

const toneOf = ({ clean, unchecked }: SavedProof): Tone =>
  clean ? (unchecked.length === 0 ? "good" : "warn") : "bad";

export function outcomeOf(proof: SavedProof): Outcome {
  const { clean, unchecked } = proof;
  const limit = unchecked.length === 0 ? "" : ` Not checked: ${unchecked.join("; ")}.`;
  const text = `The proof was saved. It is ${clean ? "clean" : "not clean"}.${limit}`;
  return { tone: toneOf(proof), text };
}

export function ProofResult({ proof, onClose }: { proof: SavedProof; onClose: () => void }) {
  const { keyId, state, nodeId, timeMs, filesExamined, counted } = proof;
  const [verdict, ...notes] = verdictOf(proof);
  return (
    <section aria-label="Proof">
      <Banner
        tone={toneOf(proof)}
        title={verdict}
        actions={
          <Button small kind="quiet" icon="close" label="Hide the proof" onClick={onClose} />
        }
      >
        <p>
          Key {keyId} ({state}), in {plural(filesExamined, "file")} of {nodeId}, at {time(timeMs)}.
        </p>
        {counted
          .filter((one) => one.count > 0)
          .map((one) => (
            <p key={one.surface}>
              {one.surface}: {count(one.count)} found, {bytes(one.bytes)}.{" "}
              <Clipped text={one.files.join("; ")} max={120} />
            </p>
          ))}
        {notes.map((text) => (
          <p key={text}>
            <Prose text={sentence(text)} />
          </p>
        ))}
      </Banner>
    </section>
  );
}
