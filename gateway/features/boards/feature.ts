import { z } from 'zod';
import { seesSite } from '../../../core/auth/index.ts';
import { LatticeError, schemaFacts } from '../../../core/base/errors/index.ts';
import { untilDone } from '../../../core/base/time/index.ts';
import { BOARDS } from '../../../core/operations/boards.ts';
import { boardSchema, visibleBoards } from '../../../core/protocol/boards.ts';
import { SIMULATOR } from '../../../core/protocol/index.ts';
import { actorOf, adminAccess, assertConsole, type Route, refuseMasked, router, writeBack } from '../../api/index.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';
import { Boards } from './boards.ts';
import { boardsSection } from './section.ts';

const RETRY_MS = 1_000;

const NEEDS = [
  'authenticator',
  'authority',
  'collections',
  'connected',
  'currentAuthority',
  'deps',
  'devices',
] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** The boards on which users pin values, charts and switches. */
export const boards = defineFeature({ name: 'boards', needs: NEEDS, start });

function start(own: Given): Running {
  const { config, collections } = own;
  const [{ directory }, { entry, ownName }] = [own.authenticator, own.devices];
  const { assertAdmin } = adminAccess(config);
  const recordOf = (ownName: string) => {
    if (directory.isComplete) return directory.records.get(ownName);
    throw new LatticeError('UNREACHABLE', 'This gateway has not loaded the accounts yet.');
  };
  const devices = {
    ownName,
    isFormerName: (device: string) => own.devices.warning([device], 'stored') !== '',
    removalOf: (ownName: string) => recordOf(ownName)?.removedIssue ?? 0,
    atSite(site: string, device: string) {
      const item = own.connected()?.directory?.devices(site).get(device);
      if (item === undefined || item.removal === null) return undefined;
      return { ownName: item.ownName ?? device, removal: item.removal ?? 0, merged: item.merged ?? [] };
    },
    isSimulated: (device: string) => entry(device)?.meta?.manufacturer === SIMULATOR,
  };
  const all = new Boards({ ...collections.deps, devices, authority: own.authority });
  collections.add(all.records);
  const stopped = new AbortController();
  void untilDone(own.deps.clock, RETRY_MS, () => all.adoptLinks(), stopped.signal);
  return {
    routes: (app) => serve(router(app, { assertAdmin, invalid }), all, own),
    sections: [boardsSection(all)],
    tokens: (read) => all.tokens(read),
    stop: () => stopped.abort(),
  };
}

function invalid(error: z.ZodError): LatticeError {
  return new LatticeError('BOARD_INVALID', z.prettifyError(error), {
    facts: schemaFacts(error),
    remedy: 'Correct the request.',
  });
}

function serve(route: Route, all: Boards, gateway: Needs<'currentAuthority'>): void {
  const own = gateway.config.site;
  route(BOARDS.list, async ({ query, sees }, { identity }) => {
    const list = await all.list(query.local);
    return { ...list, boards: visibleBoards(list.boards, sees, (site) => seesSite(identity?.scope, site, own)) };
  });
  const board = writeBack({
    view: boardSchema,
    stored: async ({ name }) => (await all.list()).boards.find((each) => each.name === name),
    bodyOf: (body, { links = [] }, stored) =>
      links.every(({ hash }) => stored?.links.some((each) => each.hash === hash))
        ? body
        : refuseMasked('links', 'Leave them out, and create new links here.'),
  });
  route(BOARDS.add, ({ body, query }, request) => all.add(body, actorOf(request), query.revision), board);
  route(BOARDS.rename, ({ params, query, body }, request) =>
    all.rename({ ...params, ...query }, body.name, actorOf(request)),
  );
  route(BOARDS.units, ({ params, query, body }, request) =>
    all.setUnits({ ...params, ...query }, body.units ?? undefined, actorOf(request)),
  );
  route(BOARDS.remove, ({ params, query }, request) => all.remove({ ...params, ...query }, actorOf(request)));
  route(BOARDS.pin, ({ params, query, body }, request) =>
    all.pin({ ...params, ...query }, body.item, actorOf(request)),
  );
  route(BOARDS.unpin, ({ params, query, body }, request) =>
    all.unpin({ ...params, ...query }, body.item, actorOf(request)),
  );
  route(BOARDS.move, ({ params, query, body }, request) =>
    all.move({ ...params, ...query }, body.item, body.position, actorOf(request)),
  );
  route(BOARDS.link, ({ params, body }, request) => all.link(params.id, body.name, actorOf(request)));
  route(BOARDS.open, async ({ params }, request) => {
    assertConsole(request);
    await all.open(params.id, params.hash, await gateway.currentAuthority());
  });
  route(BOARDS.revoke, ({ params }, request) => all.revoke(params.id, params.hash, actorOf(request)));
}
