import { callGateways } from '../../../../core/clients/gateway-client/index.ts';
import { ALERTS } from '../../../../core/operations/alerts.ts';
import { DELIVERY } from '../../../../core/operations/delivery.ts';
import { EDITS } from '../../../../core/operations/edits.ts';
import { nodeListSchema } from '../../../../core/operations/node-api.ts';
import { askNodes } from '../../../../core/site/local-mesh/node-client.ts';
import { queryStore } from '../../../../core/site/local-mesh/store-query.ts';
import { connectOnce } from '../../../clients/counting-devices.ts';
import { fullStatus, statusText } from '../../../offline/status/status.ts';
import { differences, meeting } from './model.ts';
import { type Scene, until } from './scene.ts';

/** The CONNACK return codes for a wrong password and a refused account. */
const REFUSED = [4, 5];
/**
 * How many of the most recently revoked logins are tested for refusal. It is few, since brokers throttle an address after many failed
 * logins.
 */
const REVOKED_MAX = 3;
/** How long to retry `lattice status`. On a busy machine, it can take many attempts until every part responds in time. */
const STATUS_WAIT_MS = 360_000;

/**
 * Waits until the site matches the model: the stored readings and alerts on every node, and the on/off state of the simulated plug. On
 * timeout, throws an error that describes the difference.
 */
export async function compare(scene: Scene): Promise<void> {
  const { model, nodes, devices } = scene;
  const startMs = Date.now();
  await until(scene, () => {
    const fresh = [...model.points.values()].filter(({ sentMs, isDurable }) => isDurable && sentMs >= startMs);
    const stuck = model.sensors.filter(({ name }) => !fresh.some(({ device }) => device === name));
    expect(
      'sensors that cannot publish',
      stuck.map(({ name }) => name),
      [],
    );
  });
  const dueMs = Date.now();
  const { endpoints } = nodes;
  const firing = [...model.alerts].flatMap(([name, rule]) => meeting(model, rule).map((each) => `${name} on ${each}`));
  for (const at of endpoints.gateways) {
    await until(scene, async () => {
      const { edits } = await callGateways(endpoints, EDITS.list, { at });
      expect(
        `unfinished edits at ${at.id}`,
        edits.filter(({ state }) => state !== 'done'),
        [],
      );
      const { rules, active } = await callGateways(endpoints, ALERTS.view, { at });
      expect(`alert rules at ${at.id}`, rules.map(({ name }) => name).sort(), [...model.alerts.keys()].sort());
      const found = active.filter(({ state }) => state === 'firing').map(({ rule, device }) => `${rule} on ${device}`);
      expect(`alerts at ${at.id}`, found.sort(), firing.sort());
    });
  }
  for (const { url } of endpoints.stores ?? [endpoints.store]) {
    const only = { ...endpoints, store: { ...endpoints.store, url }, stores: [] };
    await until(scene, async () => {
      const rows = (await queryStore(only, 'SELECT "n", "level", "device" FROM "reading"'))
        .flatMap(({ values }) => values)
        .map(([time, n, level, device]) => ({ timeMs: Number(time), n: Number(n), level, device: String(device) }));
      const kinds = Map.groupBy(differences(model, rows, dueMs), (text) => text.replace(/[# ]-?\d+/g, ''));
      const lines = [...kinds.values()].map((texts) => `\n  ${texts[0]} (${texts.length} such readings)`);
      if (lines.length > 0) throw new Error(`the store at ${url} differs from the model:${lines.join('')}`);
    });
  }
  const isOn = model.automation !== undefined && meeting(model, model.automation).length > 0;
  await until(scene, () => expect('the switch', devices.plugState, isOn ? 'ON' : 'OFF'));
}

export async function compareLogins(scene: Scene): Promise<void> {
  const { model, nodes } = scene;
  const valid = [...model.sensors, ...model.users];
  for (const node of nodes.running) {
    for (const login of [...valid, ...model.revoked.slice(-REVOKED_MAX)]) {
      await until(scene, async () => {
        const result = await connectOnce(node, login).then(
          (client) => client.end() && 'accepted',
          (error) => (REFUSED.includes(error.code) ? 'refused' : error.message),
        );
        expect(`a login of ${login.username} at ${node.name}`, result, valid.includes(login) ? 'accepted' : 'refused');
      });
    }
  }
}

/**
 * Waits until every node has finished copying the site's stored readings, `lattice status` succeeds, and its count of deleted readings
 * matches the model.
 */
export async function compareStatus(scene: Scene, mayHaveGaps: boolean): Promise<void> {
  const { model, nodes } = scene;
  await until(scene, async () => {
    const list = await askNodes(nodes.endpoints, '/v1/nodes', { schema: nodeListSchema });
    const found = list.nodes.map(({ name, online, history }) => `${name} ${online ? history : 'offline'}`);
    expect('the nodes', found.sort(), nodes.all.map(({ name }) => `${name} complete`).sort());
  });
  const check = async (): Promise<void> => {
    for (const at of mayHaveGaps ? nodes.endpoints.gateways : [])
      await callGateways(nodes.endpoints, DELIVERY.acknowledgeGaps, { at, body: { ids: 'all' } });
    const status = await fullStatus(nodes.dataDir);
    const isSettled = status.delivery?.origins.every(({ state }) => state === 'up' || state === 'lost');
    if (!status.closed || !isSettled) throw new Error(`\`lattice status\` fails:\n${statusText(status)}`);
    const deleted = [...model.points.values()].filter(({ isDeleted, isImported }) => isDeleted && !isImported);
    const [counted, least] = [status.storeDeleted?.points ?? 0, deleted.filter(({ isDurable }) => isDurable).length];
    expect('readings counted as deleted', counted, Math.min(Math.max(counted, least), deleted.length));
  };
  await until(scene, check, STATUS_WAIT_MS);
}

function expect(subject: string, found: unknown, predicted: unknown): void {
  const [a, b] = [JSON.stringify(found), JSON.stringify(predicted)];
  if (a !== b) throw new Error(`${subject}: ${a}, but the model predicts ${b}`);
}
