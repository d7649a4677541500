import { randomUUID } from 'node:crypto';
import type { FastifyPluginAsync, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { addDevice, assertName, firstIssue, nextIssue, removeDevice, rotateDevice } from '../../core/accounts/index.ts';
import { type AccountDirectory, issuedPassword, mergeGrants } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/errors/index.ts';
import { CONVENTIONS, type Convention } from '../../core/inputs/index.ts';
import { isLoopback } from '../../core/net/index.ts';
import { deviceCommandSchema, deviceLabelSchema } from '../../core/protocol/index.ts';
import {
  callThroughBroker,
  changeLabel,
  describeSite,
  deviceSettings,
  editDevices,
  kindGrants,
  readLabels,
} from '../admin/index.ts';
import { type Act, enrolAuthor } from '../cluster/audit-log/index.ts';
import type { AdminApi } from './admin.ts';
import { adminAccess } from './admin-access.ts';
import { actorOf, enterRequest } from './audit.ts';
import { answerErrors, checked } from './coordination/index.ts';
import { requireOperator } from './require-operator.ts';

export const deviceKindSchema = z.strictObject({
  kind: z.enum(CONVENTIONS).optional().describe("The firmware. Default: Lattice's own topics."),
});
export const callRequestSchema = z.strictObject({
  method: deviceCommandSchema.shape.method,
  params: deviceCommandSchema.shape.params,
  id: deviceCommandSchema.shape.id.optional().describe('Idempotency key, to retry an earlier call.'),
  timeoutS: z.int().min(1).max(60).default(10),
});
export const labelsQuerySchema = z.object({ revision: z.coerce.number().int().optional() });

const DEVICE = '/devices/:site/:device';

/** Adds, rotates, removes, labels and calls the site's devices, by the same code as `lattice device`. */
export function deviceRoutes(
  api: AdminApi & { liveDevice: (site: string, device: string) => unknown },
): FastifyPluginAsync {
  const { config, authenticator, agreement, author, clock } = api;
  const { site, siteKey } = config;
  const { required, authorize } = adminAccess(config);
  const described = () => describeSite(config, required(config.admin, 'admin'), false);
  const brokers = () => ({ ...config, brokers: described().brokers });
  const deviceOf = (request: FastifyRequest): string => {
    requireOperator(request);
    const params = request.params as { site: string; device: string };
    if (params.site !== site) throw new LatticeError('USAGE', `This gateway manages the devices of the site ${site}.`);
    assertName(params.device);
    return params.device;
  };
  const assertDevice = ({ users, records }: AccountDirectory, device: string): void => {
    if (!users.has(device) && (records.get(device)?.isRemoved === false || api.liveDevice(site, device))) return;
    throw new LatticeError('ACCOUNT_NOT_FOUND', `There is no device named ${JSON.stringify(device)}.`);
  };
  const audited = async <T>(
    request: FastifyRequest,
    act: string,
    details: Act['details'],
    deed: () => Promise<T>,
  ): Promise<T> => {
    const enterFailure = await enterRequest(api, request, { act, details: { site, ...details } });
    return deed().catch(async (error: unknown) => {
      await enterFailure(error);
      throw error;
    });
  };
  const credentials = (device: string, issue: number, kind: Convention | undefined) => {
    const password = issuedPassword(siteKey, device, issue);
    const { connection, setup, publishCommand } = deviceSettings(described(), { device, password, kind });
    const { settings = publishCommand(), place = 'Publish a reading', notes = [] } = setup ?? {};
    return { ...connection, kind, settings, place, notes, isLoopback: isLoopback(connection.host) };
  };

  return async (scope) => {
    answerErrors(scope);
    scope.post(DEVICE, async (request) => {
      authorize(request);
      const device = deviceOf(request);
      const { kind } = checked(deviceKindSchema, request.body ?? {});
      const acl = mergeGrants(kind ? kindGrants(kind, device) : {});
      return editDevices(brokers(), clock, async (editor) => {
        editor.assertAvailable(device);
        const issue = firstIssue(editor, device);
        await audited(request, 'device.add', { device, ...(kind && { kind }) }, () =>
          addDevice(editor, device, { issue, acl }),
        );
        return credentials(device, issue, kind);
      });
    });
    scope.post(`${DEVICE}/rotate`, async (request) => {
      authorize(request);
      const device = deviceOf(request);
      const { kind } = checked(deviceKindSchema, request.body ?? {});
      return editDevices(brokers(), clock, async (editor) => {
        assertDevice(editor.directory, device);
        const issue = nextIssue(editor, device);
        await audited(request, 'device.rotate', { device }, () => rotateDevice(editor, device, { issue }));
        return credentials(device, issue, kind);
      });
    });
    scope.delete(DEVICE, async (request) => {
      authorize(request);
      const device = deviceOf(request);
      return editDevices(brokers(), clock, async (editor) => {
        // An interrupted removal can be repeated.
        if (editor.directory.records.get(device)?.role !== 'device') assertDevice(editor.directory, device);
        await audited(request, 'device.remove', { device }, () => removeDevice(editor, device));
        return { site, device, isRemoved: true };
      });
    });
    scope.post(`${DEVICE}/call`, async (request) => {
      const device = deviceOf(request);
      const { method, params, id = randomUUID(), timeoutS } = checked(callRequestSchema, request.body);
      const call = { site, device, id, method, params, timeoutMs: timeoutS * 1_000 };
      // The arguments may hold a secret, and readers can read the audit log.
      const result = await audited(request, 'device.call', { device, method, id }, () =>
        callThroughBroker(brokers(), clock, call),
      );
      return { device, id, result };
    });
    scope.post(`${DEVICE}/label`, async (request) => {
      const device = deviceOf(request);
      const change = checked(deviceLabelSchema, request.body);
      // This gateway's directory can lag behind a device that was just added.
      try {
        assertDevice(authenticator.directory, device);
      } catch {
        await editDevices(brokers(), clock, async ({ directory }) => assertDevice(directory, device));
      }
      const log = { group: required(agreement, 'agreement').coordinator, clock, author: required(author, 'agreement') };
      await enrolAuthor(log, siteKey, log.author);
      return { site, device, ...(await changeLabel(log, device, change, { site, ...actorOf(request) })) };
    });
    scope.get('/device-labels', async ({ query }) =>
      agreement === undefined
        ? { revision: 0, labels: [] }
        : readLabels(agreement.coordinator, checked(labelsQuerySchema, query).revision),
    );
  };
}
