import { addMonths, monthName } from '../../../../../core/history/report/calendar.ts';
import { REPORTS, type ReportMail } from '../../../../../core/operations/reports.ts';
import { gateway } from '../../api.ts';
import { Card, ErrorMessage, useDeviceRows } from '../../components/index.ts';
import { plainText } from '../../errors.ts';
import { useAction } from '../../hooks.ts';
import { labelIn } from '../../units.ts';

type Props = { mails: ReportMail[] | undefined; onChange: () => void };

/** Lists the reports that are e-mailed each month, each with the outcome of the last attempt to send it. */
export const ReportMails = (props: Props) => (props.mails?.length ? <MailsCard {...props} /> : null);

function MailsCard({ mails = [], onChange }: Props) {
  const [action, rows] = [
    useAction(),
    useDeviceRows(
      mails.map(({ subject }) => subject.device),
      { limit: 1 },
    ),
  ];
  const button = (label: string, work: () => Promise<unknown>) => (
    <button type="button" class="quiet" onClick={() => action.run(() => work().finally(onChange))}>
      {label}
    </button>
  );
  return (
    <Card title="Monthly e-mails">
      {mails.map(({ id, contact, subject, firstMonth, nextMonth, error }) => {
        const row = rows?.find((each) => !subject.site && each.id === subject.device);
        const title = [
          subject.site,
          row?.name ?? subject.device,
          subject.metric && labelIn(row, subject.metric),
        ].filter(Boolean);
        const sent = nextMonth > firstMonth ? monthName(addMonths(nextMonth, -1)) : 'nothing yet';
        return (
          <div key={id} class="card-body">
            <p role="status">{`${title.join(': ')}, to ${contact}. Last sent: ${sent}.`}</p>
            {error && <p role="alert" class="field-error">{`Not delivered: ${plainText(error)}`}</p>}
            <div class="actions">
              {error && button('Try again', () => gateway(REPORTS.addMail, { body: { ...subject, contact } }))}
              {button('Stop e-mails', () => gateway(REPORTS.removeMail, { params: { id } }))}
            </div>
          </div>
        );
      })}
      <ErrorMessage error={action.error} />
    </Card>
  );
}
