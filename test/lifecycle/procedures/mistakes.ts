/**
 * Commands that an operator runs at the wrong time, or without a step that the guides require. Each
 * must be refused or have no effect, which the checks after the step confirm.
 * @module
 */
import { adminOf, type Node } from "../cluster.ts";
import type { Operator } from "../operator.ts";
import { currentTimelines } from "./backup.ts";

type Mistake = (operator: Operator, at: Node) => Promise<void>;

const mistakesPerStep = 4;

const retireActiveKey: Mistake = async (operator, at) => {
  const { active } = (await adminOf(at).status()).keyring;
  const id = active[operator.choices.of(["storage", "log", "peer"] as const)];
  await operator.requireRefusal(
    `keys retire ${id} --yes --group ${at.group}`,
    at,
    /CONTROL_KEY_ACTIVE/,
  );
};

const restoreOverLiveData: Mistake = async (operator, at) => {
  const timelines = (await currentTimelines(operator.cluster)).map((id) => `--timeline ${id}`);
  const line = `backup restore ${timelines.join(" ")} --data-dir ${at.dataDir}`;
  await operator.requireRefusal(line, at, /RESTORE_TARGET_NOT_EMPTY/, true);
};

const startTwice: Mistake = (operator, at) => {
  const group = at.group === 0 ? "" : ` --group ${at.group}`;
  return operator.requireRefusal(`serve --data-dir ${at.dataDir}${group}`, at, /_IN_USE/, true);
};

const detachRunningNode: Mistake = (operator, at) =>
  operator.requireRefusal(`cluster detach --data-dir ${at.dataDir}`, at, /_IN_USE/, true);

const recoverHealthyGroup: Mistake = async (operator, at) => {
  await operator.run("cluster recover --nodes 1", { at });
};

const removeGroupWithSlots: Mistake = (operator, at) =>
  operator.requireRefusal("cluster remove-group 0", at, /GROUP_REMOVAL_REFUSED/);

/** The node would accept writes that its group never sees. */
const startMemberAlone: Mistake = async (operator, at) => {
  const { cluster } = operator;
  await cluster.stop(at);
  const alone = { ...at, isSingleNode: true };
  await operator.requireRefusal(`serve --data-dir ${at.dataDir}`, alone, /DATA_DIR_OF_/, true);
  await cluster.start([at]);
};

const common = [retireActiveKey, restoreOverLiveData, startTwice, detachRunningNode];
const withExternalEtcd = [
  ...common,
  ...[recoverHealthyGroup, removeGroupWithSlots, startMemberAlone],
];

export async function makeMistakes(operator: Operator): Promise<void> {
  const { cluster, choices } = operator;
  const left = new Set(cluster.hasOwnEtcd ? common : withExternalEtcd);
  for (let count = 0; count < mistakesPerStep; count++) {
    const mistake = choices.of([...left]);
    left.delete(mistake);
    await mistake(operator, await operator.pick());
  }
}
