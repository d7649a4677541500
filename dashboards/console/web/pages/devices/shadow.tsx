import { useState } from 'preact/hooks';
import { SETUP_REPORT, SETUP_SETTING } from '../../../../../core/device/setup/report.ts';
import { SHADOWS } from '../../../../../core/operations/desired-state.ts';
import { ApiError, type DeviceParams, gateway } from '../../api.ts';
import { Badge, Card, Empty, FormDialog, Loaded, Table, TextField } from '../../components/index.ts';
import { type Resource, useResource } from '../../hooks.ts';
import { FieldError } from '../../input.ts';
import { useIsOperator } from '../../session.ts';
import { termsOf, WhereField } from '../alerts/where-field.tsx';
import { jsonObjectOf, patchBetween } from './json-object.ts';
import { refusalsOf, type Shadow, valueLines } from './shadow-text.ts';

const OTHERS = 'Make the same change on devices with';

export function useShadow(params: DeviceParams, isWanted: boolean, refreshMs: number): Resource<Shadow> {
  const load = (signal: AbortSignal): Promise<Shadow> =>
    gateway(SHADOWS.get, { params, signal }).catch((error: unknown) => {
      if (error instanceof ApiError && error.code === 'SHADOW_UNKNOWN') return { state: {}, version: 0 };
      throw error;
    });
  return useResource(isWanted ? params.device : undefined, load, refreshMs);
}

/** Shows nothing for a device that gives no sign of supporting shadows and has no settings in one. */
export function ShadowCard(props: { params: DeviceParams; shadow: Resource<Shadow>; isSupported: boolean }) {
  const { params, shadow, isSupported } = props;
  const [editing, setEditing] = useState<Shadow>();
  const edit = useIsOperator() && shadow.data && (
    <button type="button" class="quiet" onClick={() => setEditing(shadow.data)}>
      Edit shadow
    </button>
  );
  const { desired, reported } = shadow.data?.state ?? {};
  if (!isSupported && Object.keys({ ...desired, ...reported, ...shadow.data?.conflicts }).length === 0) return null;
  return (
    <Card title="Shadow" id="shadow" actions={edit}>
      <Loaded resource={shadow}>{(data) => <Settings shadow={data} />}</Loaded>
      {shadow.data?.warning && (
        <p class="card-body" role="status">
          {shadow.data.warning}
        </p>
      )}
      {editing && (
        <EditDialog params={params} shadow={editing} onSaved={shadow.reload} onClose={() => setEditing(undefined)} />
      )}
    </Card>
  );
}

function Settings({ shadow }: { shadow: Shadow }) {
  const { state, waiting = [], conflicts = {} } = shadow;
  const refusals = refusalsOf(shadow);
  const { desired = {}, reported = {}, delta = {} } = state;
  // A Pi's own card shows these.
  const hidden = SETUP_REPORT in reported && !(SETUP_SETTING in conflicts) ? [SETUP_SETTING, SETUP_REPORT] : [];
  const valueIn = (settings: Record<string, unknown>) => (name: string) =>
    Object.hasOwn(settings, name) && valueLines(settings[name]).map((line) => <p key={line}>{line}</p>);
  const status = (name: string) => {
    if (Object.hasOwn(conflicts, name)) return <Badge tone="bad">Conflict</Badge>;
    if (refusals.has(name))
      return (
        <>
          <Badge tone="bad">Refused</Badge> <p class="hint">{refusals.get(name)}</p>
        </>
      );
    if (waiting.includes(name)) return <Badge tone="warn">Provisional</Badge>;
    if (Object.hasOwn(delta, name)) return <Badge tone="warn">Not applied yet</Badge>;
    return Object.hasOwn(desired, name) && <Badge tone="ok">Applied</Badge>;
  };
  return (
    <Table
      label="Shadow"
      rows={Object.keys({ ...desired, ...reported, ...conflicts, ...Object.fromEntries(refusals) })
        .filter((name) => !hidden.includes(name) && !(name === 'refused' && Array.isArray(reported[name])))
        .sort()}
      rowKey={(name) => name}
      empty={<Empty title="No settings are desired or reported." />}
      columns={[
        { label: 'Setting', cell: (name) => name },
        { label: 'Desired', cell: valueIn(desired) },
        { label: 'Reported', cell: valueIn(reported) },
        { label: 'Status', cell: status },
      ]}
    />
  );
}

function EditDialog(props: { params: DeviceParams; shadow: Shadow; onSaved: () => void; onClose: () => void }) {
  const {
    state: { desired: before = {} },
    version,
  } = props.shadow;
  const [text, setText] = useState(JSON.stringify(before, null, 2));
  const [others, setOthers] = useState('');
  const save = async (): Promise<void> => {
    const desired = patchBetween(before, jsonObjectOf('The desired state', text));
    const [state, where] = [{ desired }, termsOf(others, OTHERS)];
    if (where.length > 0 && Object.keys(desired).length === 0) throw new FieldError(OTHERS, 'Change a setting first.');
    if (where.length > 0) await gateway(SHADOWS.updateMatching, { body: { state, where, dryRun: true } });
    // Sends the shadow's version, so that a concurrent change is not overwritten.
    if (Object.keys(desired).length > 0)
      await gateway(SHADOWS.update, { params: props.params, body: { state, version } });
    if (where.length > 0) await gateway(SHADOWS.updateMatching, { body: { state, where } });
    props.onSaved();
  };
  return (
    <FormDialog title="Edit the shadow" submitLabel="Save" onSubmit={save} onClose={props.onClose}>
      <TextField
        label="Desired state"
        hint="A JSON object. An offline device gets the change when it reconnects."
        rows={10}
        value={text}
        onInput={setText}
      />
      <WhereField label={OTHERS} placeholder="no others" value={others} onInput={setOthers} />
    </FormDialog>
  );
}
