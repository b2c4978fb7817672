/**
 * The cluster diagram: each group with its leader above its followers, and the machines or etcds
 * at the bottom.
 * @module
 */
import { admin, inGroup } from "../../api/client.ts";
import type { Group, Health, Member } from "../../api/health.ts";
import { usePoll } from "../../api/poll.ts";
import { Copyable } from "../../ui/controls.tsx";
import { ChangeDialog, Dialog, Opener } from "../../ui/dialog.tsx";
import { bytes, compact, plural } from "../../ui/format.ts";
import { Badge, type Tone } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { colourOf, sizeOf } from "./slots.tsx";

function roleOf({ state, leads, alive, problem }: Member): [Tone, string] {
  if (state !== "serving") return [state === "stopping" ? "warn" : "bad", state];
  if (!alive) return ["warn", "silent"];
  return [problem === "" ? (leads ? "info" : "good") : "warn", leads ? "leader" : "follower"];
}

function Failover({ member, close }: { member: Member; close(): void }) {
  const { nodeId, group, clientAddress } = member;
  const run = async (requestId: string) => {
    const { leader } = await admin.failover({ nodeId, requestId }, inGroup(group));
    return `Node ${leader} is now the leader of group ${group}.`;
  };
  return (
    <ChangeDialog
      title={`Make ${clientAddress} the leader of group ${group}?`}
      verb="Fail over"
      run={run}
      onClose={close}
    >
      <p>
        The leader finishes the writes in flight, then hands over. Clients pause briefly, and no
        write is lost.
      </p>
    </ChangeDialog>
  );
}

function Node({ member, group }: { member: Member; group: Group }) {
  const { nodeId, clientAddress, state, self, leads, appliedIndex } = member;
  const [tone, role] = roleOf(member);
  const serving = group.members.filter((one) => one.state === "serving");
  const lag = Math.max(...serving.map((one) => one.appliedIndex)) - appliedIndex;
  const progress = leads
    ? `entry ${compact(appliedIndex)}`
    : lag === 0
      ? "up to date"
      : `${compact(lag)} behind`;
  return (
    <li class={`node ${tone}`} aria-label={clientAddress}>
      <strong>{clientAddress}</strong>
      <small class="muted mono">{nodeId}</small>
      <div class="row">
        <Badge tone={tone}>{role}</Badge>
        {state === "serving" && <small class="muted">{progress}</small>}
      </div>
      {self && <small class="here">this node</small>}
      {member.rank > 0 && (
        <small class="muted">
          {member.drawbackEnded ? "Recent drawback" : "Drawback"}: {member.drawback}
        </small>
      )}
      {tone === "good" && !member.neverLeads && (
        <Opener
          small
          needs="admin"
          label={`Make leader: ${clientAddress}`}
          dialog={(close) => <Failover member={member} close={close} />}
        >
          Make leader
        </Opener>
      )}
    </li>
  );
}

function JoinCommand({ token }: { token: string }) {
  if (token === "") return <p>Only an operator may see the token of this cluster.</p>;
  const hasKey = token.startsWith("join2.");
  const place = hasKey ? "--announce HOST" : "--data-dir DIRECTORY";
  return (
    <>
      <p>
        Run this on the new machine.{" "}
        {hasKey
          ? "The token contains a wrapped key, so protect it like a copy of the data."
          : "The token is not confidential, because the node needs one of the cluster's KEKs."}
      </p>
      <Copyable label="the command" text={`strongroom cluster join ${token} ${place} --kek KEK`} />
    </>
  );
}

function JoinToken({ group, close }: { group: number; close(): void }) {
  const poll = usePoll(
    (options) => admin.getCluster({ runningOnly: true }, inGroup(group, options)),
    [group],
    null,
  );
  return (
    <Dialog title={`Add a node to group ${group}`} onClose={close}>
      <Loaded poll={poll}>{({ joinToken }) => <JoinCommand token={joinToken} />}</Loaded>
    </Dialog>
  );
}

/** @param props.hasSecretToken - Only an operator may see the token of a cluster of machines. */
function GroupBox({ group, hasSecretToken }: { group: Group; hasSecretToken: boolean }) {
  const members = group.members.toSorted((one, other) =>
    one.clientAddress.localeCompare(other.clientAddress),
  );
  const list = (leads: boolean) =>
    members
      .filter((one) => one.leads === leads)
      .map((one) => <Node key={one.nodeId + one.incarnation} member={one} group={group} />);
  const leaders = list(true);
  const followers = list(false);
  const slots = plural(sizeOf(members[0]?.slots ?? "none"), "slot");
  const keys = `${compact(group.keys)} ${group.keys === 1 ? "key" : "keys"}`;
  const data = group.answers ? ` · ${keys} · ${bytes(group.storeBytes)}` : "";
  return (
    <section class={`card group ${colourOf(group.group)}`} aria-label={`Group ${group.group}`}>
      <header class="heading">
        <div>
          <h2>Group {group.group}</h2>
          <p class="muted">{slots + data}</p>
        </div>
        <Opener
          small
          icon="plus"
          needs={hasSecretToken ? "operator" : "status"}
          label={`Add node to group ${group.group}`}
          dialog={(close) => <JoinToken group={group.group} close={close} />}
        >
          Add node
        </Opener>
      </header>
      <div class="ranks">
        <ul>{leaders.length > 0 ? leaders : <li class="node vacant">No leader</li>}</ul>
        {followers.length > 0 && (
          <ul class={followers.length > 2 ? "many" : "followers"}>{followers}</ul>
        )}
      </div>
    </section>
  );
}

type Report = Health["etcds"][number];

function titleOf({ groups }: Report): string {
  if (groups.length === 0) return "Directory etcd";
  return `etcd of ${groups.length === 1 ? "group" : "groups"} ${groups.join(", ")}`;
}

function purposeOf({ groups, isDirectory }: Report): string {
  if (groups.length === 0) return "Lists the groups, their leaders and their slots";
  return `Carries the encrypted log${isDirectory ? ", and is the directory etcd" : ""}`;
}

/** @param isOnly - True if the cluster has no other etcd. */
function Etcd({ etcd, isOnly }: { etcd: Report | undefined; isOnly: boolean }) {
  const isNamed = etcd !== undefined && !isOnly;
  const title = isNamed ? titleOf(etcd) : "etcd";
  return (
    <section class="card etcd" aria-label={title}>
      <header>
        <h2>{title}</h2>
        <p class="muted">{isNamed ? purposeOf(etcd) : "Carries the encrypted log of each group"}</p>
      </header>
      <ul>
        {etcd?.endpoints.map(({ endpoint, name, failure, usedBytes, quotaBytes }) => (
          <li key={endpoint} class={`node ${failure === "" ? "good" : "bad"}`}>
            <strong>{name || "no response"}</strong>
            <small class="muted mono">{endpoint}</small>
            <div class="row">
              <Badge tone={failure === "" ? "good" : "bad"}>
                {failure === "" ? "up" : "fails"}
              </Badge>
              {quotaBytes > 0 && (
                <small class="muted">{`${bytes(usedBytes)} of ${bytes(quotaBytes)}`}</small>
              )}
            </div>
          </li>
        )) ?? <li class="node vacant">No response yet</li>}
      </ul>
    </section>
  );
}

function Machines({ report }: { report: NonNullable<Report["machines"]> }) {
  const { machines, failoverProblem, toleratedFailures } = report;
  const tones: Record<string, Tone> = { up: "good", "read replica": "good", down: "bad" };
  return (
    <section class="card etcd" aria-label="Machines">
      <header>
        <h2>Machines</h2>
        <p class="muted">
          {failoverProblem === ""
            ? `The cluster can lose any ${toleratedFailures > 1 ? "two machines" : "one machine"}`
            : `The cluster cannot afford to lose a machine, because ${failoverProblem}`}
        </p>
      </header>
      <ul>
        {machines.map(({ address, nodeId, condition }) => (
          <li key={address} class={`node ${tones[condition] ?? "warn"}`}>
            <strong>{address}</strong>
            <small class="muted mono">{nodeId}</small>
            <div class="row">
              <Badge tone={tones[condition] ?? "warn"}>{condition}</Badge>
            </div>
          </li>
        ))}
      </ul>
    </section>
  );
}

export function Picture({ health }: { health: Health }) {
  // The directory etcd has no group, and comes last.
  const placeOf = ({ groups }: Report): number => groups[0] ?? Number.MAX_SAFE_INTEGER;
  const etcds = health.etcds.toSorted((one, other) => placeOf(one) - placeOf(other));
  return (
    <div class="picture">
      <div class="grid">
        {health.groups.map((group) => (
          <GroupBox
            key={group.group}
            group={group}
            hasSecretToken={etcds.some((one) => one.machines)}
          />
        ))}
      </div>
      {(etcds.length === 0 ? [undefined] : etcds).map((etcd) =>
        etcd?.machines ? (
          <Machines key="machines" report={etcd.machines} />
        ) : (
          <Etcd key={etcd?.groups.join() ?? ""} etcd={etcd} isOnly={etcds.length === 1} />
        ),
      )}
    </div>
  );
}
