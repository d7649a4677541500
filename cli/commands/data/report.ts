import { printResult } from '../../../core/base/command/output.ts';
import { codeOf, EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { reportFileName, reportHtml, reportSummary } from '../../../core/history/report/index.ts';
import { REPORTS, type ReportRequest } from '../../../core/operations/reports.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { pointToOtherSites } from '../../clients/other-sites.ts';
import { openSink } from './sink.ts';

export async function writeReport(
  options: ReportRequest & { data: string; json: boolean; output?: string },
): Promise<number> {
  const { site, device, month, metric, min, max, units, json } = options;
  if (/\.(?:pdf|csv|json|xlsx?|docx?)$/i.test(options.output ?? ''))
    throw new LatticeError('USAGE', 'A record is an .html file. For a PDF, open it in a browser and print it.');
  const query = { site, device, month, metric, min, max, units };
  const report = await callSite(options, REPORTS.get, { query }).catch(async (error) => {
    if (codeOf(error) === 'USAGE') await pointToOtherSites(options);
    throw error;
  });
  if (json && (options.output ?? '-') === '-') return printResult(json, report, '');
  const { output = reportFileName(report) } = options;
  const sink = await openSink(output === '-' ? undefined : output, options.data);
  try {
    await sink.write(reportHtml(report));
    await sink.commit();
  } catch (error) {
    await sink.abandon('');
    throw error;
  }
  return output === '-'
    ? EXIT.ok
    : printResult(json, report, [...reportSummary(report), `Wrote ${output}.`].join('\n'));
}
