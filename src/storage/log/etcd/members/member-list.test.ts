// Goal: etcd's members change only under the lock, by a decision that was taken under it.
import { expect, test, vi } from "vitest";
import { MessageWriter } from "../client/protobuf.ts";
import { method } from "../client/requests.ts";
import { checkConditions, ModelEtcd, puts } from "../testing/model.ts";
import { MemberList } from "./member-list.ts";

const lock = Buffer.from("strongroom-member-lock");
const peerUrl = "http://spare:2380";
const lockTaken = { "another machine has taken the lock": puts(lock, "foreign") };

function listOn(etcd: ModelEtcd) {
  const spare = { isLearner: true, isRemoved: false };
  etcd.other = (path) => {
    spare.isRemoved ||= path === method.removeMember;
    const member = new MessageWriter().integer(1, 7).data(3, Buffer.from(peerUrl));
    member.integer(5, Number(spare.isLearner));
    return Buffer.concat(new MessageWriter().message(2, member).finish());
  };
  const list = new MemberList(etcd.servers, etcd.ports);
  const remove = async () => {
    const code = await list.removeSpare("7").catch((error) => error.code);
    return spare.isRemoved ? "removed" : code;
  };
  return { spare, remove };
}

test("members: only one machine gets the lock", () =>
  checkConditions({
    prepare: async (etcd) => listOn(etcd).remove,
    rivals: lockTaken,
    won: "removed",
    lost: "LOG_UNREACHABLE",
  }));

test("members: a machine releases only its own lock", () =>
  checkConditions({
    prepare: async (etcd) => async () => [await listOn(etcd).remove(), etcd.get(lock)],
    target: ({ success }) => success[0].kind === "delete",
    rivals: lockTaken,
    won: ["removed", undefined],
    lost: ["removed", "foreign"],
  }));

test("members: a foreign lock holds until it has been unchanged for 15 seconds", async () => {
  const etcd = new ModelEtcd();
  const { remove } = listOn(etcd);
  for (let renewals = 0; renewals < 2; renewals++) {
    etcd.put(lock, "foreign");
    expect(await remove()).toBe("LOG_UNREACHABLE");
    await etcd.time.advance(14_999);
    expect(await remove()).toBe("LOG_UNREACHABLE");
  }
  await etcd.time.advance(1);
  expect(await remove()).toBe("removed");
});

test("members: a learner that is promoted before the lock is taken stays", async () => {
  const etcd = new ModelEtcd();
  const { spare, remove } = listOn(etcd);
  etcd.before = () => Object.assign(spare, { isLearner: false });
  expect(await remove()).toBe("MACHINE_IS_VOTER");
});

test("members: no change is sent that could take effect after the lock has expired", async () => {
  const etcd = new ModelEtcd();
  etcd.before = () => vi.spyOn(etcd.time.clock, "monotonicMs").mockReturnValue(8000);
  expect(await listOn(etcd).remove()).toBe("LOG_UNREACHABLE");
});
