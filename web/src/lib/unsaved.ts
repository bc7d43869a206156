/** Makes the browser ask before it closes or reloads a page while `hasUnsavedWork` holds. */
export function guardUnload(hasUnsavedWork: () => boolean): void {
  addEventListener("beforeunload", (event) => {
    if (hasUnsavedWork()) event.preventDefault();
  });
}
