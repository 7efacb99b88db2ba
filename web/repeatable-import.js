// The build appends this to the script's modules, and uses it in place of import(). Browsers
// remember a failed import of the same URL, so the next try needs another query.

let failedImports = 0;

export function repeatableImport(path) {
  return import(failedImports ? `${path}?${failedImports}` : path).catch((error) => {
    failedImports++;
    throw error;
  });
}
