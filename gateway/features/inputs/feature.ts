import type { FastifyRequest } from 'fastify';
import type { Identity } from '../../../core/auth/index.ts';
import { oneLine } from '../../../core/base/command/output.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import {
  createInputs,
  explainMessage,
  type InputRule,
  OFF_TIMERS,
  ruleOptions,
  sourceOf,
  withRules,
} from '../../../core/inputs/index.ts';
import { hasDigest } from '../../../core/inputs/sources.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { INPUTS } from '../../../core/operations/inputs.ts';
import { INPUT_STATUS } from '../../../core/protocol/device-meta.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import { auditedRequest, type Route, router, writeBack } from '../../api/index.ts';
import type { DeviceEntry } from '../../devices/registry/live-device.ts';
import { watchOffDelays } from '../../pipeline/ingest/index.ts';
import { defineFeature, type Needs } from '../../wiring/index.ts';
import { withoutInvalid } from '../metrics/invalid-values.ts';
import { inputsSection } from './section.ts';
import { SiteInputs } from './site-inputs.ts';

declare module '../../wiring/feature.ts' {
  interface Provided {
    inputRules: SiteInputs;
  }
}

const NEEDS = [
  'admin',
  'broker',
  'declarations',
  'decoding',
  'devices',
  'inputs',
  'inspector',
  'liveDeclarations',
  'owns',
  'readings',
  'trialName',
] as const;
const REASON_LENGTH_MAX = 400;

type Given = Needs<(typeof NEEDS)[number]>;

/**
 * Manages the rules for reading other programs' MQTT topics, decodes sample messages without storing them, and reports the faults that
 * devices declare for their own inputs.
 */
export const inputs = defineFeature({
  name: 'inputs',
  needs: NEEDS,
  start(site) {
    const { config, clock, declarations, liveDeclarations, broker, readings, devices, owns } = site;
    const options = { site: config.site, clock, owns };
    const offDelays = watchOffDelays(declarations, {
      ...options,
      async send(topic) {
        if (readings.fault === undefined) await broker.publish(topic, '');
      },
    });
    // A second set of off-delay timers, for when the sensor's "on" message was not stored or readings cannot be stored at present. It
    // passes the "off" directly to the live readings, so that alert rules and automations still see the sensor turn off.
    const liveOffDelays = watchOffDelays(liveDeclarations, {
      ...options,
      async send(topic, scope) {
        const isStored = liveDeclarations.get(scope, OFF_TIMERS) === declarations.get(scope, OFF_TIMERS);
        if (!isStored || readings.fault !== undefined) readings.intake.live.takeOwn(topic);
      },
    });
    const inputs = siteInputs(site);
    return {
      provides: { inputRules: inputs },
      routes: (app) => serve(router(app), site, inputs),
      sections: [inputsSection(site)],
      findings: () =>
        [...readings.live.registry.devices()].flatMap((live) => {
          if (live.meta?.inputs === undefined || !owns(live.shard)) return [];
          const own = live.entry();
          return inputProblems(devices.entryIn(own.site, own.device) ?? own);
        }),
      stop() {
        offDelays.stop();
        liveOffDelays.stop();
      },
    };
  },
});

const trialAt = (clock: Clock) => ({ receivedMs: Math.round(clock.wallMs()), isTrial: true });

function siteInputs(site: Given): SiteInputs {
  const { clock, decoding } = site;
  const config = site.config.inputs;
  return new SiteInputs({
    config,
    clock,
    feed: site.broker.feed,
    unreadAtGateways: (sampled) => site.inspector.unread(sampled),
    fieldsOf: (own) => {
      const device = site.devices.entry(site.devices.nameOf(own));
      return device?.input === 'rule' ? [] : Object.keys(device?.metrics ?? {});
    },
    explain(message, addedRules) {
      const sharedName = (device: string): string => site.trialName(device, message.account);
      const options = { ...decoding, sharedName, inputsConfig: withRules(config, addedRules) };
      const result = explainMessage(
        { ...trialAt(clock), ...message, addedRules },
        { ...options, inputs: site.inputs.decode },
      );
      for (const each of result.devices) each.device = site.devices.nameOf(each.device, each.site);
      return withoutInvalid(result);
    },
  });
}

function serve(route: Route, site: Given, inputs: SiteInputs): void {
  const { clock, decoding, declarations, admin } = site;
  const config = site.config.inputs;
  const userOf = ({ identity }: FastifyRequest): Identity => identity as Identity;
  const auditOf =
    (request: FastifyRequest) =>
    <T>(rule: InputRule, change: () => Promise<T>): Promise<T> => {
      const [{ topic, format, file = '' }, options, source] = [rule, ruleOptions(rule), sourceOf(rule)];
      return auditedRequest(admin, request, { topic, format, options, ...(source && { file, source }) }, change);
    };
  route(INPUTS.sources, (_, request) => inputs.list(userOf(request), true));
  route(INPUTS.list, (_, request) => inputs.list(userOf(request)));
  const added = writeBack({
    view: INPUTS.list.response.shape.rules.element,
    stored: async ({ rule }, request) =>
      (await inputs.list(userOf(request), rule && !hasDigest(rule))).rules.find(
        (each) => each.rule.topic === rule?.topic,
      ),
    bodyOf: (body, { rule }) => ({ exact: true, ...body, rule }),
  });
  route(
    INPUTS.add,
    ({ body, query }, request) => {
      // Stores the device's login name, which a rename does not change, so that the rule still applies after later renames.
      if (typeof body.rule['device'] === 'string') body.rule['device'] = site.devices.ownName(body.rule['device']);
      return inputs.add(userOf(request), body, auditOf(request), query.revision);
    },
    added,
  );
  route(INPUTS.remove, ({ body, query }, request) =>
    inputs.remove(userOf(request), body.topic, auditOf(request), query.revision),
  );
  route(DEVICES.storedName, ({ query: q }) => ({ device: site.devices.nameOf(site.trialName(q.device, q.account)) }));
  route(DEVICES.decode, ({ body: { topic, payloadBase64 } }) => {
    const inputsConfig = withRules(config, site.readings.intake.addedRules);
    const message = { topic, payload: Buffer.from(payloadBase64, 'base64'), account: '', ...trialAt(clock) };
    const inputs = createInputs(inputsConfig, declarations);
    return withoutInvalid(explainMessage(message, { ...decoding, inputsConfig, inputs }));
  });
}

/** The failing sensor inputs of a device that runs the firmware shim. Empty if the device is offline, as its last report is outdated. */
export function inputProblems({ device, availability, meta, metrics }: DeviceEntry): Finding[] {
  return (availability === 'offline' ? [] : (meta?.inputs ?? [])).flatMap((metric) => {
    const status = metrics[metric] === null ? 'It cannot be read.' : metrics[metric];
    if (typeof status !== 'string' || Object.values(INPUT_STATUS).includes(status)) return [];
    const subject = { device, input: metric.replace(/_status$/, '') };
    const finding = findingOf('INPUT_FAILED', subject, { cause: oneLine(status, REASON_LENGTH_MAX) });
    return { ...finding, reason: oneLine(finding.reason, REASON_LENGTH_MAX) };
  });
}
