module example/my-app

go 1.25

require numax.dev/sdk v0.2.0

replace numax.dev/sdk => ./.numax/sdk
