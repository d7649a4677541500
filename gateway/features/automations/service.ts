import { randomUUID } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { SiteKeyRing } from '../../../core/auth/index.ts';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import { AUTOMATIONS } from '../../../core/operations/automations.ts';
import type { AutomationFault } from '../../../core/protocol/automations/automation-facts.ts';
import { OVERRIDE_MS_DEFAULT } from '../../../core/protocol/automations/automation-runs.ts';
import type * as api from '../../../core/protocol/automations/automations.ts';
import { AUTOMATIONS_MAX, STALE_MS_DEFAULT } from '../../../core/protocol/automations/automations.ts';
import { type GatewayStatus, isMeshName } from '../../../core/protocol/index.ts';
import { shortWaitWarning } from '../../../core/protocol/liveness/words.ts';
import { factText, faultsText } from '../../../core/protocol/wording/automation-text.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import { hysteresisWarnings, isHeldState, readsField, SYNTAX, selectorOf } from '../alerts/core/index.ts';
import { deviceWarnings } from '../alerts/index.ts';
import { actionText, checkTopic, parseAction, refuse, withoutPayloads, writtenAction } from './actions.ts';
import { checkRule, checkSensors, checkTimer, conflictOf, timeFlags } from './checks.ts';
import { type Directory, inputName, inputsFrom, thresholdOf } from './core/condition.ts';
import { isLeftOn } from './core/controller.ts';
import { INPUT_DEVICES_MAX, staleMsOf } from './core/inputs.ts';
import { routedAction, SWITCHING, withRoute } from './core/route.ts';
import { isProtected, keyOf, type Request, type Rule, switchKey, switchName, type Target } from './core/rule.ts';
import { OUTPUTS_MAX } from './core/table.ts';
import { offeredTimer } from './core/timer.ts';
import { dryRun } from './dry-run.ts';
import type { Effects, Engine } from './engine.ts';
import { type ReplayOptions, replay } from './replay.ts';
import type { RuleBook } from './rule-book.ts';
import { declaredOutputs, outputsOf, switchOf } from './switches.ts';
import { AGE_MS_MAX, type Tap } from './tap.ts';
import { faultsOf, problemFields, ruleView, subjectOf, switchView } from './views.ts';

/** How long a manual command without a duration is repeated. */
const ONCE_MS = 10_000;
/** How long a request waits for its effect. */
const SETTLE_MS = { poll: 25, confirm: 2_000, max: 5_000 };
const SWITCHES_LISTED_MAX = 1_000;

export interface AutomationServiceOptions {
  engine: Engine;
  tap: Tap;
  book: RuleBook;
  effects: Effects;
  directory: Directory & {
    names(): string[];
    ownName(device: string): string;
  };
  /** Whether the user's own ACL denies a topic. */
  isDenied: (user: string, topic: string) => boolean;
  keys: SiteKeyRing;
  timeZone: string;
  clock: Clock;
}

type Devices = Parameters<typeof deviceWarnings>[1]['devices'];

/** The automation operations of the API. In each method, `by` is the user. Reads and `switch` need no quorum. */
export class AutomationService {
  readonly #options: AutomationServiceOptions;
  /** The automations that wait for their switch, each with the reason why it cannot start although its device has reported. */
  #waiting = new Map<Rule, string | undefined>();
  #isStarting = false;

  constructor(options: AutomationServiceOptions) {
    this.#options = options;
    options.book.switches = {
      directory: options.directory,
      targetOf: (rule, device, channel) => this.#targetOf(device, channel, rule.createdBy, rule.deviceTimerMs),
    };
  }

  view(): api.AutomationsView {
    const { engine, timeZone } = this.#options;
    if (!engine.isLoaded) throw new LatticeError('COORDINATION_UNAVAILABLE', 'The automations cannot be read yet.');
    const entries = engine.rules.size + this.#waiting.size === 0 ? undefined : this.#entries();
    return {
      timeZone,
      actor: engine.election.actor(engine.nowMs()),
      automations: [...engine.rules.values(), ...this.#waiting.keys()].map((rule) => this.#viewOf(rule, entries)),
      manual: [...engine.table.outputs].flatMap(([key, { mode, target }]) =>
        target === undefined || mode === 'idle' || engine.rules.has(key) ? [] : switchView(engine, target),
      ),
    };
  }

  /** `name` is an automation, a device or DEVICE:OUTPUT. */
  history({ name, limit }: { name?: string | undefined; limit: number }): api.AutomationEvent[] {
    return [...this.#options.engine.table.outputs.values()]
      .flatMap(({ history }) => history.toReversed())
      .filter((event) => [undefined, event.automation, event.switch, event.switch?.split(':')[0]].includes(name))
      .sort((a, b) => b.atMs - a.atMs)
      .slice(0, limit)
      .map((event) => ({ ...event, reason: factText(event.reasonFact) }));
  }

  /**
   * The automations' problems, for the gateway's status. Switch faults are listed only by the gateway elected to run the automations, or by
   * every gateway if none runs them.
   */
  problems(): NonNullable<GatewayStatus['problems']> {
    const { engine } = this.#options;
    const { election, table, rules } = engine;
    const now = engine.now();
    const problem = (code: string, automation: string | undefined, automationFaults: AutomationFault[]) =>
      automationFaults.length === 0
        ? []
        : {
            code,
            reason: `${faultsText(automationFaults)}.`,
            subject: { ...(automation && { automation }) },
            automation,
            automationFaults,
          };
    const faults = [...(election.isActing || engine.obstacle ? table.outputs : [])].flatMap(([key, { rule, target }]) =>
      problem('AUTOMATION_FAULT', rule?.name ?? target?.device, faultsOf(engine, key, now)),
    );
    const unconfirmed = [...(engine.isUnconfirmed ? rules.values() : [])].flatMap((rule) =>
      problem('AUTOMATION_UNCONFIRMED', rule.name, [{ kind: 'unconfirmed', ...subjectOf(rule) }]),
    );
    const untimed = [...(election.isActing ? rules.values() : [])].flatMap((rule) => {
      const fault = !rule.isPaused && this.#timerProblem(rule);
      return fault ? problem('AUTOMATION_FAULT', rule.name, [fault]) : [];
    });
    const unsaved = engine.saveFault ? problem('AUTOMATION_UNSAVED', undefined, [engine.saveFault]) : [];
    const unregistered = problem('AUTOMATION_FAULT', undefined, this.#options.effects.faults?.() ?? []);
    const stuck = [...this.#waiting].flatMap(([{ name, isPaused }, reason]) =>
      reason && !isPaused
        ? problem('AUTOMATION_FAULT', name, [note(`The automation ${name} cannot start: ${reason}`)])
        : [],
    );
    return [stuck, untimed, faults, unconfirmed, unsaved, unregistered].flat();
  }

  /** Builds and checks the rule that a request describes. */
  async ruleOf({ replace, revision, requireSensors, switch: name, ...request }: Request, by: string): Promise<Rule> {
    const { book, keys, timeZone, directory } = this.#options;
    const old = revision === undefined ? undefined : existing(await book.rules(), request.name);
    if (old && request.onEnter.length + request.onLeave.length > 0) refuse('An edit cannot change the actions.');
    const [onEnter = [], onLeave = []] = [request.onEnter, request.onLeave].map((texts) =>
      texts.map((text) => withRoute(parseAction(text, keys), directory)),
    );
    const target = name === undefined ? undefined : this.#switchNamed(name, by, request.deviceTimerMs, requireSensors);
    const rule: Rule = {
      ...request,
      id: randomUUID(),
      target,
      ...(name !== undefined && !target && { awaitedSwitch: name }),
      onEnter: old?.onEnter ?? onEnter,
      onLeave: old?.onLeave ?? onLeave,
      isPaused: request.isPaused ?? false,
      staleMs: request.staleMs ?? STALE_MS_DEFAULT,
      ...(request.staleMs === undefined && { hasDefaultStale: true }),
      syntax: SYNTAX,
      holdsStates: old?.holdsStates ?? true,
      ...(old?.formerNames && { formerNames: old.formerNames }),
      createdBy: by,
    };
    for (const part of ['when', 'until'] as const) rule[part] &&= rule[part].replace(/\p{Cc}/gu, ' ').trim();
    if (rule.locations.length > 0 && rule.devices.length === 0) rule.devices = ['*'];
    if (rule.cron !== undefined && name === undefined) rule.durationMs ??= AGE_MS_MAX;
    for (const action of [...rule.onEnter, ...rule.onLeave].flatMap((each) => [each, routedAction(each, directory)]))
      if (action.kind === 'publish') this.#checkTopic(action.topic, by);
    checkRule(rule, timeZone);
    if (requireSensors) checkSensors(rule, directory);
    return rule;
  }

  /** Undefined while the device has sent no reading from which its firmware could be told. Throws SWITCH_UNKNOWN. */
  #switchNamed(name: string, by: string, timerMs: number | undefined, isRequired = false): Target | undefined {
    const [{ directory }, [device = '', ...output]] = [this.#options, name.split(':')];
    try {
      return this.#targetOf(device, output.join(':') || undefined, by, timerMs);
    } catch (error) {
      const isSilent = Object.keys(directory.entry(device)?.metrics ?? {}).length === 0;
      const isFormerName = directory.nameOf(directory.ownName(device)) !== device;
      if (isRequired || !isSilent || isFormerName || !isMeshName(device) || codeOf(error) !== 'SWITCH_UNKNOWN')
        throw error;
      return undefined;
    }
  }

  /**
   * Gives each waiting automation its switch, once the device has reported. It is called whenever the rules are read, with them if they
   * have changed. Every gateway may try, since the change is made only to the version that waits.
   */
  async startWaiting(changed?: Rule[]): Promise<void> {
    const { book, directory } = this.#options;
    if (changed) this.#waiting = new Map(changed.flatMap((rule) => (rule.awaitedSwitch ? [[rule, undefined]] : [])));
    if (this.#isStarting) return;
    this.#isStarting = true;
    const waiting = this.#waiting;
    for (const known of waiting.keys())
      try {
        const { awaitedSwitch = '', ...rule } = known;
        const target = this.#switchNamed(awaitedSwitch, rule.createdBy, rule.deviceTimerMs);
        if (target === undefined) continue;
        if (rule.deviceTimerMs) checkTimer(target);
        const act = { act: 'automation.start', details: { switch: switchName(target), by: rule.createdBy } };
        await book.change({ id: rule.name }, act, (rules) => {
          const stored = rules.find(({ name }) => name === rule.name);
          if (!isDeepStrictEqual(stored, known)) return stored;
          const conflict = conflictOf(
            { ...rule, target },
            rules.filter((each) => each !== stored),
            directory,
          );
          return conflict === undefined ? { ...rule, target } : refuse(conflict);
        });
      } catch (error) {
        waiting.set(known, messageOf(error).replace(/\.$/, ''));
      }
    this.#isStarting = false;
  }

  /** An automation as the KV store has it, and its actions as they were written, which includes their secrets. */
  async stored(name: string) {
    const { book, engine, keys } = this.#options;
    const rule = (await book.rules()).find((each) => each.name === name);
    return (
      rule && {
        view: ruleView(engine, rule, []),
        written: (key: 'onEnter' | 'onLeave', at: number) => writtenAction(rule[key][at]!, keys),
      }
    );
  }

  async preview(request: Request, by: string, store: Pick<ReplayOptions, 'source' | 'isCancelled'>) {
    const toMs = Math.floor(this.#options.clock.wallMs());
    return replay(await this.ruleOf(request, by), { ...this.#options, ...store, toMs });
  }

  async add(request: Request, by: string, revision = request.revision): Promise<api.Automation> {
    const { book, directory, engine } = this.#options;
    const rule = await this.ruleOf(request, by);
    const { state, sinceMs, reason, reasonFact, reported, problem, problemFacts, ...rest } = ruleView(engine, rule, []);
    const { warnings, warningFacts, createdBy, isUnconfirmed, offAfterMs, ...settings } = rest;
    await book.change(
      { id: rule.name, revision },
      { act: AUTOMATIONS.add.audit, details: JSON.parse(JSON.stringify({ ...withoutPayloads(settings), by })) },
      (rules) => {
        const others = rules.filter((each) => each.name !== rule.name);
        const old = rules.find((each) => each.name === rule.name);
        const kept =
          old?.cron && rule.cron && old.cron !== rule.cron ? ` To keep its times too: ${timeFlags(old, rule)}` : '';
        const conflict =
          old && !request.replace && request.revision === undefined
            ? [`The automation ${rule.name} exists.`, { advice: ` Add --replace to change it.${kept}` }]
            : conflictOf(rule, others, directory);
        if (conflict !== undefined) throw new LatticeError('AUTOMATION_CONFLICT', conflict);
        if (old?.isPaused && request.isPaused === false)
          refuse(`isPaused: ${old.name} is paused. Resume it first, or leave out isPaused.`);
        Object.assign(rule, { isPaused: request.isPaused ?? old?.isPaused ?? false, label: rule.label ?? old?.label });
        rule.resumeId = old?.resumeId;
        return others.length < AUTOMATIONS_MAX
          ? rule
          : refuse(`A site can have at most ${AUTOMATIONS_MAX} automations.`);
      },
    );
    await this.#applied(rule);
    const notes = [rule.target?.timer?.caveat ?? [], this.#shortWaits(rule)].flat().map(note);
    return this.#viewOf(rule, this.#entries(), [...this.#offlineWarnings(), ...notes]);
  }

  /** Warns of up to three sensors whose measurements may go stale while they work. */
  #shortWaits(rule: Rule): string[] {
    const { directory } = this.#options;
    const read = directory.names().filter((device) => inputsFrom(rule, device, directory).length > 0);
    const warnings = read.slice(0, INPUT_DEVICES_MAX).flatMap((device) => {
      const entry = directory.entry(device);
      if (entry === undefined) return [];
      const waitsMs = inputsFrom(rule, device, directory).flatMap((input) =>
        Object.entries(entry.metrics)
          .filter(([field, value]) => readsField(input, field, entry) && !isHeldState(field, value, entry))
          .map(([field]) => rule.staleMsByInput?.[inputName(input)] ?? staleMsOf(rule, entry, field, directory)),
      );
      return shortWaitWarning(device, directory.limitsOf?.(entry).whole, Math.min(...waitsMs)) ?? [];
    });
    return warnings.slice(0, 3).map((text) => `${text} Raise the stale time.`);
  }

  async remove(name: string, by: string, revision?: string): Promise<api.Automation> {
    const { book, engine } = this.#options;
    const rule = existing(await book.rules(), name);
    const act = { act: AUTOMATIONS.remove.audit, details: { by } };
    await book.change({ id: name, revision }, act, (rules) => void existing(rules, name));
    await this.#until(() => engine.table.outputs.get(keyOf(rule))?.mode !== 'rule');
    await this.#confirmed(rule);
    return ruleView(engine, rule, this.#offlineWarnings());
  }

  async setPaused(name: string, isPaused: boolean, by: string): Promise<api.Automation> {
    const { book } = this.#options;
    const act = { act: (isPaused ? AUTOMATIONS.pause : AUTOMATIONS.resume).audit, details: { by } };
    const id = randomUUID();
    await book.change({ id: name }, act, (rules) => ({
      ...existing(rules, name),
      id,
      isPaused,
      ...(!isPaused && { resumeId: id }),
    }));
    const rule = existing(await book.rules(), name);
    await this.#applied(rule);
    return this.#viewOf(rule, this.#entries(), this.#offlineWarnings());
  }

  async test(
    name: string,
    values: [string, string][],
    run: 'enter' | 'leave' | undefined,
  ): Promise<api.AutomationTest> {
    const { engine, effects, directory } = this.#options;
    const rule = existing([...engine.rules.values(), ...this.#waiting.keys()], name);
    const outcome = dryRun(rule, values, this.#options);
    const results = (run === undefined ? [] : run === 'enter' ? rule.onEnter : rule.onLeave).map((action) =>
      effects
        .run(routedAction(action, directory), { rule, isEntered: run === 'enter', reasonFact: { kind: 'test' } })
        .then(
          () => ({ action: actionText(action) }),
          (error: unknown) => ({ action: actionText(action), error: messageOf(error) }),
        ),
    );
    return { ...outcome, results: await Promise.all(results) };
  }

  switches(): string[] {
    const outputs = this.#options.directory.names().flatMap((device) => this.outputs(device));
    return outputs.slice(0, SWITCHES_LISTED_MAX).map((view) => view.switch);
  }

  /** The outputs that a device has reported, and the GPIO outputs that have been used. One that has gone is listed while it is held. */
  outputs(device: string): api.SwitchView[] {
    const { engine, directory } = this.#options;
    const entry = directory.entry(device);
    const reported = (entry === undefined ? [] : outputsOf(entry)).map((output) => this.#targetOf(device, output));
    const used = [...engine.table.outputs.values()].flatMap(({ target }) => {
      if (target?.device !== device || target.commands || reported.some(({ output }) => output === target.output))
        return [];
      const isGone = (entry && declaredOutputs(entry)) || engine.table.inputs.isRetired(target);
      return isGone && !this.#isHeld(target) ? [] : target;
    });
    return [...reported, ...used].map((target) => {
      const timer = this.#timerOf(target);
      return { ...switchView(engine, target), ...(timer && !timer.isUncertain && { timer: { needs: timer.needs } }) };
    });
  }

  /** Resolves once the switch has confirmed the command, or after a few seconds with a `problem`. */
  async switch(device: string, request: api.SwitchRequest, by: string): Promise<api.SwitchView> {
    const { state, output, forMs, deviceTimerMs: timerMs } = request;
    const { engine, clock } = this.#options;
    const { outputs, overrides, inputs } = engine.table;
    const target =
      state === 'on' ? this.#targetOf(device, output, by, timerMs) : this.#releasedTarget(device, output, by);
    const key = switchKey(target);
    // A held switch that has gone cannot confirm an `off`. A mistyped name is not held, so it still fails.
    const wasHeld = this.#isHeld(target);
    const isMoot = (): boolean => state === 'auto' || (state === 'off' && wasHeld && inputs.isRetired(target));
    if (state === 'auto' && forMs !== undefined) refuse('`auto` takes no duration.');
    if (!outputs.has(key) && [...outputs.values()].filter(({ mode }) => mode !== 'idle').length >= OUTPUTS_MAX)
      refuse(`At most ${OUTPUTS_MAX} switches can be driven at a time.`);
    const rule = engine.rules.get(key);
    // The maximum run time protects the machine, so it applies during a pause too.
    const limitMs = state === 'on' && rule?.isPaused && !isLeftOn(rule) ? rule.maxRunMs : undefined;
    const lastingMs = forMs ?? (rule?.isPaused === false ? OVERRIDE_MS_DEFAULT : limitMs);
    const isOnce = lastingMs === undefined;
    if (timerMs && (isOnce || state !== 'on')) refuse("The device's timer needs `on` and a duration.");
    if (timerMs) checkTimer(target);
    const isOn = state === 'auto' ? undefined : state === 'on';
    // The wall time orders the overrides of gateways that cannot reach each other.
    const serial = Math.max((overrides.get(key)?.serial ?? 0) + 1, Math.floor(clock.wallMs()));
    const sinceMs = engine.nowMs();
    const untilMs = sinceMs + (lastingMs ?? ONCE_MS);
    await engine.override({ serial, target, isOn, untilMs, isOnce, timerMs, by });
    const isApplied = (): boolean => (outputs.get(key)?.serial ?? 0) >= serial;
    await this.#until(() => {
      const report = inputs.reportOf(target, engine.nowMs());
      return isApplied() && (isMoot() || (report.isOn === isOn && report.atMs >= sinceMs));
    });
    const view = switchView(engine, target);
    const faults: AutomationFault[] = [];
    if (!isApplied()) faults.push({ kind: 'commandUnsent' });
    else if (!isMoot() && view.reported !== state)
      faults.push({ kind: 'commandUnconfirmed', device, output: target.output });
    return { ...view, ...problemFields(faults) };
  }

  /** Ends the overrides that hold a device's switches on. A manual `off` stays, since someone may be working on the load. */
  async endManualOn(ownName: string, by: string): Promise<void> {
    const { engine } = this.#options;
    for (const override of [...engine.table.overrides.values()])
      if (override.target.ownName === ownName && override.isOn && override.untilMs > engine.nowMs())
        await engine.override({ ...override, serial: override.serial + 1, isOn: undefined, by });
  }

  /** Waits a moment for a replaced device's switches to be released, and to confirm their last command. */
  released(ownName: string): Promise<void> {
    const { engine } = this.#options;
    return this.#until(() =>
      engine.table.outputs.values().every(({ target, mode, isOn }) => {
        if (target?.ownName !== ownName) return true;
        const reported = engine.table.inputs.reportOf(target, engine.nowMs()).isOn;
        return mode !== 'rule' && !(mode === 'override' && isOn) && (isOn === undefined || reported === isOn);
      }),
    );
  }

  /** Whether the switch has an override or an automation. */
  #isHeld(target: Target): boolean {
    const [{ table, rules }, key] = [this.#options.engine, switchKey(target)];
    return rules.has(key) || table.outputs.get(key)?.mode === 'override';
  }

  /** The target of `off` or `auto`, which may be a held switch that its device no longer has. */
  #releasedTarget(device: string, channel: string | undefined, by: string): Target {
    try {
      return this.#targetOf(device, channel, by);
    } catch (error) {
      const held = [...this.#options.engine.table.outputs.values()]
        .map(({ target }) => target)
        .find((target) => target?.device === device && target.output === channel && this.#isHeld(target));
      if (held === undefined || codeOf(error) !== 'SWITCH_UNKNOWN') throw error;
      if (held.commands) this.#checkTopic(held.commands.off.topic, by);
      return held;
    }
  }

  #targetOf(device: string, channel: string | undefined, by?: string, timerMs?: number): Target {
    const { directory } = this.#options;
    const entry = directory.entry(device);
    if (entry === undefined)
      throw new LatticeError(
        'SWITCH_UNKNOWN',
        `No device named ${JSON.stringify(device)} has reported; see \`lattice device list\`.`,
      );
    const ownName = directory.ownName(device);
    const found = switchOf({ ...entry, device: ownName }, channel, device);
    const commands = found.kind === 'gpio' ? undefined : { on: found.command(true), off: found.command(false) };
    const target: Target = { device, ownName, output: found.output, ...(commands && { commands }) };
    const timer = timerMs ? offeredTimer(target, entry, timerMs) : undefined;
    // Checks the command topics against the user's ACL, since a device chooses its own topic and could name any.
    const aliases = Object.values(entry.route ?? {}).flatMap(
      (address) => SWITCHING.get(entry.input)?.command(address, found.output, true) ?? [],
    );
    if (by !== undefined && commands)
      for (const { topic } of [commands.on, ...aliases, ...(timer?.on ?? [])]) this.#checkTopic(topic, by);
    return { ...target, ...(timer && { timer }) };
  }

  #checkTopic(topic: string, by: string): void {
    checkTopic(topic);
    if (this.#options.isDenied(by, topic))
      throw new LatticeError('TOPIC_FORBIDDEN', `${by} may not publish on ${topic}.`);
  }

  async #applied(rule: Rule): Promise<void> {
    if (rule.awaitedSwitch !== undefined) return;
    const { outputs } = this.#options.engine.table;
    await this.#until(() => outputs.get(keyOf(rule))?.rule?.id === rule.id);
    if (rule.isPaused) await this.#confirmed(rule);
  }

  #offlineWarnings(): AutomationFault[] {
    return this.#options.engine.offlinePeers.map((gateway) => ({ kind: 'peerOffline', gateway }));
  }

  /** Waits briefly for the switch, so that the answer can say whether it reached its safe state. */
  #confirmed(rule: Rule): Promise<void> {
    return this.#until(() => {
      const { state, reported } = ruleView(this.#options.engine, rule, []);
      return rule.target === undefined || reported === state;
    }, SETTLE_MS.confirm);
  }

  /** A lazy view of the devices' directory entries. The names of all devices are listed only if a rule's wildcard pattern needs them. */
  #entries(): Devices {
    const { directory } = this.#options;
    let names: string[] | undefined;
    const keys = (): string[] => {
      names ??= directory.names();
      return names;
    };
    const built = new Map<string, DeviceEntry | undefined>();
    return { keys, get: (device) => built.getOrInsertComputed(device, () => directory.entry(device)) };
  }

  #viewOf(rule: Rule, devices: Devices = new Map(), more: AutomationFault[] = []): api.Automation {
    const { engine, tap, directory } = this.#options;
    const { name, when = '', target } = rule;
    const threshold = thresholdOf(rule);
    // Sets `isSimple` to false, since the warnings for a simple condition suggest a command that is for alerts, not automations.
    const notes = threshold
      ? deviceWarnings(
          { name, when, selector: selectorOf(rule), condition: { ...threshold, isSimple: false } },
          { devices, locationOf: directory.locationOf, factsOf: () => ({}), detector: undefined, reports: [] },
        )
      : [];
    if (threshold) notes.push(...hysteresisWarnings(threshold, rule.hysteresis));
    const warnings = notes.map(note);
    const obstacle = this.#waiting.entries().find(([each]) => each.id === rule.id)?.[1];
    if (obstacle) warnings.push(note(`It cannot start: ${obstacle}.`));
    if (engine.isUnconfirmed) warnings.push({ kind: 'savedCopy' });
    const timerProblem = this.#timerProblem(rule);
    const timer = this.#timerOf(target);
    const isTimerUncertain = timer
      ? timer.isUncertain
      : timerProblem || (target?.commands && target.timer && !isProtected(target));
    if (timerProblem) warnings.push(timerProblem);
    else if (target?.timer && isTimerUncertain) warnings.push({ kind: 'timerUncertain', device: target.device });
    for (const late of tap.lagging)
      if (inputsFrom(rule, late, directory).length > 0)
        warnings.push({ kind: 'lateReadings', device: late, ageMs: AGE_MS_MAX });
    if (target && directory.nameOf(target.ownName) !== target.device)
      warnings.push({ kind: 'switchReplaced', device: target.device });
    else if (target && devices.get(target.device)?.availability === 'offline')
      warnings.push({ kind: 'switchOffline', device: target.device });
    if (engine.table.inputs.evicted + tap.discarded > 0)
      warnings.push({ kind: 'inputsDropped', devicesMax: INPUT_DEVICES_MAX });
    if (engine.election.actor(engine.nowMs()) === undefined) warnings.push({ kind: 'noActor' });
    return {
      ...ruleView(engine, rule, [...warnings, ...more]),
      canUseDeviceTimer: !isLeftOn(rule) && timer !== undefined,
      ...(isTimerUncertain && { isTimerUncertain: true }),
    };
  }

  /**
   * Returns a warning if the rule asks for a device's auto-off timer, but its switch has no reliable one. That happens if the switch
   * was replaced, or its firmware has changed. Any timer command stored in the rule is still sent, in case it works.
   */
  #timerProblem(rule: Rule): AutomationFault | undefined {
    const { deviceTimerMs, target } = rule;
    if (!deviceTimerMs || target === undefined) return undefined;
    if (target.timer && (this.#timerOf(target) || !this.#options.directory.entry(target.device))) return undefined;
    return { kind: 'noTimer', ...subjectOf(rule), device: target.device };
  }

  /** The built-in auto-off timer that the switch supports, according to its device's current state; undefined if there is none. */
  #timerOf(target: Target | undefined): Target['timer'] {
    try {
      return target && this.#targetOf(target.device, target.output, undefined, 60_000).timer;
    } catch {
      // The device was removed.
      return undefined;
    }
  }

  async #until(isDone: () => boolean, maxMs = SETTLE_MS.max): Promise<void> {
    const { clock } = this.#options;
    const endMs = clock.monotonicMs() + maxMs;
    while (!isDone() && clock.monotonicMs() < endMs) await delay(clock, SETTLE_MS.poll);
  }
}

const note = (text: string): AutomationFault => ({ kind: 'note', text });

function existing(rules: readonly Rule[], name: string): Rule {
  const rule = rules.find((each) => each.name === name);
  if (rule === undefined) throw new LatticeError('AUTOMATION_UNKNOWN', `There is no automation ${name}.`);
  return rule;
}
