export { addMonths, minuteAt, monthAt } from './calendar.ts';
export { REPORT_STYLE, reportFileName, reportHtml, reportSummary, reportTitle, SIDES } from './page.ts';
export type { Limit, Log, LogEntry, MeterSection, Report } from './types.ts';
