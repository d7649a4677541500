import type { FastifyInstance } from 'fastify';
import { LatticeError } from '../../core/errors/index.ts';
import { BOARDS } from '../../core/operations/boards.ts';
import { SIMULATOR } from '../../core/protocol/index.ts';
import { Boards } from '../admin/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import type { DeviceNames } from '../edits/index.ts';
import type { AdminApi } from './admin.ts';
import { adminAccess } from './admin-access.ts';
import { actorOf } from './audit.ts';
import { router } from './router.ts';

/** Serves the boards and returns them; undefined on a gateway without consensus. */
export function boardRoutes(
  app: FastifyInstance,
  { config, authenticator: { directory }, agreement, author, clock }: AdminApi,
  names: DeviceNames,
  entryOf: (device: string) => DeviceEntry | undefined,
): Boards | undefined {
  const { required, assertAdmin } = adminAccess(config);
  const route = router(app, { assertAdmin });
  const recordOf = (ownName: string) => {
    if (directory.isComplete) return directory.records.get(ownName);
    throw new LatticeError('UNREACHABLE', 'This gateway has not loaded the accounts yet.');
  };
  const devices = {
    ownName: (device: string) => names.ownName(device),
    removalOf: (ownName: string) => recordOf(ownName)?.removedIssue ?? 0,
    isKnown: (device: string) => entryOf(device) !== undefined || recordOf(names.ownName(device))?.isRemoved === false,
    isSimulated: (device: string) => entryOf(device)?.meta?.manufacturer === SIMULATOR,
  };
  const boards = agreement && author && new Boards({ group: agreement.coordinator, author, clock, devices });
  const all = (): Boards => required(boards, 'agreement');
  route(BOARDS.list, ({ query }) => all().list(query.local));
  route(BOARDS.add, ({ body }, request) => all().add(body.name, body.item, actorOf(request)));
  route(BOARDS.rename, ({ params, body }, request) => all().rename(params.id, body.name, actorOf(request)));
  route(BOARDS.remove, ({ params }, request) => all().remove(params.id, actorOf(request)));
  route(BOARDS.pin, ({ params, body }, request) => all().pin(params.id, body.item, actorOf(request)));
  route(BOARDS.unpin, ({ params, body }, request) => all().unpin(params.id, body.item, actorOf(request)));
  route(BOARDS.move, ({ params, body }, request) => all().move(params.id, body.item, body.position, actorOf(request)));
  route(BOARDS.link, ({ params, body }, request) => all().link(params.id, body.name, actorOf(request)));
  route(BOARDS.revoke, ({ params }, request) => all().revoke(params.id, params.hash, actorOf(request)));
  return boards;
}
