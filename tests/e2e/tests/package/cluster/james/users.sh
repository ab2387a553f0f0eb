# Creates the users and mappings of clinic.example with James' WebAdmin.
put() {
    curl --silent --show-error --fail --request PUT --data "${2-}" \
        --header 'Content-Type: application/json' "http://127.0.0.1:8000/$1"
}

put domains/clinic.example
for user in ann ben carl; do
    put "users/$user@clinic.example" "{\"password\": \"old secret of $user\"}"
done

put address/aliases/ann@clinic.example/sources/office@clinic.example
put address/groups/team@clinic.example/ann@clinic.example
put address/groups/team@clinic.example/ben@clinic.example
put address/forwards/carl@clinic.example/targets/ben@clinic.example
