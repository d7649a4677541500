import { RUNS_MAX } from '../../../../../core/protocol/automations/automation-runs.ts';
import { TextField } from '../../components/index.ts';
import type { Form } from './form.ts';

/** The start times after a schedule's first, each with its own duration. */
export function MoreTimes({ form, onChange }: { form: Form; onChange: (more: Form['more']) => void }) {
  const { kind, more, durationMs = '' } = form;
  const row = (run: Form['more'][number], at: number) => {
    const bind = (key: keyof typeof run) => ({
      value: run[key],
      onInput: (value: string) => onChange(more.with(at, { ...run, [key]: value })),
    });
    const start = kind === 'custom' ? bind('cron') : { ...bind('time'), type: 'time' as const };
    return (
      <fieldset key={at} class="more-time" aria-label={`Time ${at + 2}`}>
        <TextField label="And at" name={`start${at}`} placeholder="30 18 * * *" {...start} />
        <TextField label="For" name={`duration${at} moreRuns`} {...bind('durationMs')} />
        <button
          type="button"
          class="quiet"
          aria-label={`Remove time ${at + 2}`}
          onClick={() => onChange(more.toSpliced(at, 1))}
        >
          ×
        </button>
      </fieldset>
    );
  };
  return (
    <>
      {more.map(row)}
      {more.length + 1 < RUNS_MAX && (kind === 'schedule' || form.cron) && (
        <button type="button" class="quiet" onClick={() => onChange([...more, { time: '', cron: '', durationMs }])}>
          Add a time
        </button>
      )}
    </>
  );
}
