# Sourced by scripts whose working directory is the root of the repository.

# port NODE: prints the port on which docker-compose.yml publishes a node. As in compose, the environment overrides .env, the last
# line of .env counts, and an empty value means the default.
port() {
  local name=N$1_PORT default=82${1}0 value="" line
  local assignment="^[[:space:]]*(export[[:space:]]+)?${name}[[:space:]]*=[[:space:]]*[\"']?([^\"'#[:space:]]*)"
  if [[ -n "${!name+set}" ]]; then
    value=${!name}
  elif [[ -f .env ]]; then
    while IFS= read -r line || [[ -n "$line" ]]; do
      line=${line#$'\xef\xbb\xbf'} # a byte-order mark
      if [[ "$line" =~ $assignment ]]; then value=${BASH_REMATCH[2]}; fi
    done <.env
  fi
  if [[ ! "$value" =~ ^[0-9]*$ ]]; then
    echo "${0##*/}: $name is '$value': set it to a number, in .env or in the environment" >&2
    return 1
  fi
  echo "${value:-$default}"
}
