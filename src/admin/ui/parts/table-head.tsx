/** @param heads  the classes of each column, by its title */
export function TableHead({ heads }: { readonly heads: Readonly<Record<string, string>> }) {
  return (
    <thead>
      <tr>
        {Object.entries(heads).map(([title, classes]) => (
          <th key={title} scope="col" class={classes}>
            {title}
          </th>
        ))}
      </tr>
    </thead>
  )
}
