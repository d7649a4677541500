import { useEffect, useMemo, useState } from 'preact/hooks';
import { READINGS_BACK, type ReadingsBack } from '../../../../../core/operations/readings-back.ts';
import { gateway } from '../../api.ts';
import { Facts, FormDialog, SelectField, TextField } from '../../components/index.ts';
import { count, dateAndTime } from '../../format.ts';
import { DriveFields, errorOf, Progress, useFields } from './parts.tsx';
import { pause } from './upload.ts';

const CAUSES = [
  ['damage', 'Readings that a damaged disk lost'],
  ['deletion', 'Readings deleted by mistake'],
] as const;

/** Shows what the backups can bring back, and then does so. `maker` is the gateway that has the backups. */
export function ReadingsDialog({ maker, onClose }: { maker: string; onClose: () => void }) {
  const { values, edits, bind } = useFields({ cause: 'damage', source: '', device: '', from: '', to: '' });
  const [[last, setLast], [isBusy, setBusy]] = [useState<{ edits: object; result: ReadingsBack }>(), useState(false)];
  const closed = useMemo(() => new AbortController(), []);
  useEffect(() => () => closed.abort(), []);
  // A preview is valid only until a field changes.
  const shown = last?.edits === edits ? last.result : undefined;
  const isReady = shown?.dryRun && (shown.snapshots.length > 0 || shown.damage?.left !== shown.damage?.found);
  const run = async (): Promise<unknown> => {
    if (shown?.dryRun === false) return;
    setBusy(true);
    const { cause, source, device, from, to } = values;
    const selection = cause === 'deletion' && {
      device: [device.trim() || '*'],
      from: from || undefined,
      to: to || undefined,
    };
    await gateway(READINGS_BACK.start, {
      gateway: maker,
      body: { ...selection, source: source || undefined, dryRun: !isReady },
    });
    for (;;) {
      await pause(closed.signal);
      const { progress, problem, result } = await gateway(READINGS_BACK.state, { gateway: maker });
      if (progress) continue;
      if (!result) throw errorOf(problem || 'Lattice restarted meanwhile. Try again.');
      setLast({ edits, result });
      return 'stay open';
    }
  };
  const label = shown?.dryRun === false ? 'Done' : isReady ? 'Bring them back' : 'Preview';
  return (
    <FormDialog
      title="Bring back readings"
      submitLabel={label}
      onClose={onClose}
      onSubmit={() => run().finally(() => setBusy(false))}
    >
      <p>Adds missing readings from your backups. Nothing else changes.</p>
      <SelectField label="What is missing" value={values.cause} options={CAUSES} onChange={bind('cause').onInput} />
      {values.cause === 'deletion' && (
        <>
          <TextField label="Device" hint="Its present name. Leave empty for all devices." {...bind('device')} />
          <TextField label="From" type="datetime-local" hint="In the site’s time zone." {...bind('from')} />
          <TextField label="Until" type="datetime-local" {...bind('to')} />
        </>
      )}
      <DriveFields hint="Leave empty to use the scheduled backups." {...bind('source')} />
      <Progress label="Reading the backups" progress={isBusy ? {} : undefined} />
      <div role="status">{shown && <Outcome {...shown} />}</div>
    </FormDialog>
  );
}

function Outcome({ dryRun, readings, otherPoints, devices, damage, warnings }: ReadingsBack) {
  if (damage?.found === 0) return <p>No readings are lost to damage.</p>;
  const what = `${count(readings)} readings${otherPoints ? ` and ${count(otherPoints)} other records` : ''}`;
  return (
    <>
      <p>
        <strong>{dryRun ? `${what} can be brought back.` : `${what} are back.`}</strong>
        {damage && (damage.left ? ' Some of the loss is not in these backups.' : ' That is all that was lost.')}
        {warnings.map((warning) => ` Warning: ${warning}.`)}
      </p>
      <Facts
        items={devices.map((one) => [
          one.device,
          `${count(one.readings)}, from ${dateAndTime(one.firstMs)} to ${dateAndTime(one.lastMs)}`,
        ])}
      />
    </>
  );
}
