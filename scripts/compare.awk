# Prints the medians of two builds' results. A line has the round, "old" or "new", what was measured, and figures, separated by tabs.
# The variable rounds is their number. The variable tables has TITLE:DECIMALS for each figure, separated by commas.
BEGIN { FS = "\t" }
function median(list,   i, j, x) { # sorts the list
  for (i = 2; i <= rounds; i++)
    for (j = i; j > 1 && list[j-1] > list[j]; j--) { x = list[j]; list[j] = list[j-1]; list[j-1] = x }
  return (list[int((rounds+1)/2)] + list[int(rounds/2)+1]) / 2
}
function table(column, title, digits,   i, r, old, new, share, middle) {
  printf "\n%-28s %10s %10s   %s\n", title, "old", "new", "new/old in a round (lowest to highest)"
  for (i = 1; i <= count; i++) {
    for (r = 1; r <= rounds; r++) {
      old[r] = value[r, "old", names[i], column]; new[r] = value[r, "new", names[i], column]
      share[r] = old[r] ? 100 * new[r] / old[r] : 0
    }
    middle = median(share)
    printf "%-28s %10." digits "f %10." digits "f   %5.1f %% (%.1f to %.1f)\n", names[i], median(old), median(new), middle, share[1], share[rounds]
  }
}
!seen[$3]++ { names[++count] = $3 }
{ for (f = 4; f <= NF; f++) value[$1, $2, $3, f] = $f + 0 }
END {
  figures = split(tables, formats, ",")
  for (f = 1; f <= figures; f++) {
    split(formats[f], format, ":")
    table(3 + f, format[1], format[2])
  }
}
