/**
 * Raises the feature level once all nodes support a newer one. See docs/operations/upgrade.md.
 * @module
 */
import { admin, drawRequestId, inGroup } from "../../api/client.ts";
import { problemOf } from "../../api/problem.ts";
import { ChangeDialog, Opener } from "../../ui/dialog.tsx";
import { Card } from "../../ui/layout.tsx";

/** Both levels are 0 for a node that is not responding. */
interface Levels {
  readonly nodeId: string;
  /** Null for a single node. */
  readonly group: number | null;
  readonly featureLevel: number;
  readonly featureLevelMax: number;
}

export function Upgrade({ nodes }: { nodes: readonly Levels[] }) {
  const level = Math.max(...nodes.map((one) => one.featureLevelMax));
  const behind = nodes.filter(({ featureLevel }) => featureLevel > 0 && featureLevel < level);
  const late = nodes.filter((one) => one.featureLevelMax < level).map(({ nodeId }) => nodeId);
  const present = Math.min(level, ...behind.map((one) => one.featureLevel));
  const silent = nodes.filter((one) => one.featureLevelMax === 0).map(({ nodeId }) => nodeId);
  const state =
    silent.length > 0
      ? `These nodes have not reported their levels: ${silent.join(", ")}.`
      : behind.length === 0
        ? "This is the highest level that this version supports. Return here after all nodes " +
          "are running a new version."
        : late.length > 0
          ? `Level ${level} requires the new version on these nodes: ${late.join(", ")}.`
          : `All nodes support level ${level}.`;
  const run = async () => {
    const groups = [...new Set(behind.map((one) => one.group))];
    for (const [nth, group] of groups.entries())
      await admin
        .raiseFeatureLevel({ level, requestId: drawRequestId() }, inGroup(group))
        .catch((error) => {
          if (nth === 0) throw error;
          const done = `Only these groups were upgraded: ${groups.slice(0, nth).join(", ")}.`;
          throw new Error(`${done} ${problemOf(error).what}`);
        });
    return `The feature level is ${level}.`;
  };
  const dialog = (close: () => void) => (
    <ChangeDialog
      title={`Upgrade to level ${level}?`}
      verb="Upgrade"
      typed={`level ${level}`}
      run={run}
      onClose={close}
    >
      <p>
        This enables the new version's features. Older versions will no longer start, and this
        cannot be undone.
      </p>
    </ChangeDialog>
  );
  return (
    <Card
      title="Upgrade"
      note={present === 0 ? state : `The feature level is ${present}. ${state}`}
      actions={
        <Opener needs="operator" disabled={behind.length === 0 || late.length > 0} dialog={dialog}>
          Upgrade
        </Opener>
      }
    />
  );
}
