/** What Kubernetes accepts as a name, a label and a key of a Secret. The CRDs use these too. */

export const nameLengthMax = 253;
/** An RFC 1123 subdomain. No kind that the operator uses allows more in a name. */
export const namePattern = /^[a-z0-9]+((-+|\.)[a-z0-9]+)*$/;
export const nameAdvice =
  "write lowercase letters, digits, '-' and '.', with a letter or digit at each end";

export function isName(text: string): boolean {
  return text.length <= nameLengthMax && namePattern.test(text);
}

/** Kubernetes refuses `.` and a leading `..`, because a key becomes a file. */
export const secretKeyPattern = /^\.?[-_a-zA-Z0-9][-._a-zA-Z0-9]*$/;

/** Whether the text names an entry of a folder, and not a place outside it. */
export function isFileName(text: string): boolean {
  return !/^\.{0,2}$|\//.test(text) && !text.includes('\0');
}

export const labelValueLengthMax = 63;
export const labelValuePattern = /^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$/;
const labelKeyPattern =
  /^([a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?\/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$/;

export function isLabelKey(text: string): boolean {
  return labelKeyPattern.test(text);
}

export function isLabelValue(text: string): boolean {
  return text.length <= labelValueLengthMax && labelValuePattern.test(text);
}
